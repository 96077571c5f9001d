import { ALL_FAILING_STEP, type HandlerRecord, SETTLING_STEP, shortNames } from '../api/handlers.ts';
import type { HealthProblem } from '../api/health.ts';
import { listed } from '../base/format.ts';
import { shellWord } from '../base/text.ts';
import { GRACE_MS } from './core/grace.ts';
import type { Outstanding } from './core/types.ts';

type Finding = Pick<HealthProblem, 'text' | 'next'>;

/** Reports the handlers that are held, that have failed, or whose list may be wrong. Both lists have the same order. */
export function handlerProblems(
  handlers: readonly HandlerRecord[],
  outstanding: readonly Outstanding[] = [],
): readonly HealthProblem[] {
  const names = shortNames(handlers);
  return handlers.flatMap((handler, index) => {
    const [name = '', members] = [names[index], outstanding[index]];
    return [
      ...(members === undefined ? [] : memberProblems(name, members)),
      ...runProblems(name, handler, members),
    ].map((finding): HealthProblem => ({ what: 'handler', severity: 'warning', ...finding }));
  });
}

function runProblems(
  name: string,
  { state, holds, last, warnings = [] }: HandlerRecord,
  members?: Outstanding,
): Finding[] {
  const who = `handler '${name}'`;
  const [hold] = holds;
  if (hold !== undefined) {
    const next = hold.startsWith('settle:')
      ? SETTLING_STEP
      : "see 'reeve handlers', then approve the held change";
    return [{ text: `${who} is held: ${hold}`, next }];
  }
  if (last?.state !== 'failed')
    return warnings.map((text) => ({ text: `${who}: ${text}`, next: ALL_FAILING_STEP }));
  // After its last attempt, a member event is reported with its members, for as long as it matters.
  const isMemberEvent = members !== undefined && last.cause === 'event' && last.event.startsWith('member-');
  if (isMemberEvent && state !== 'retrying') return [];
  return [{ text: `the last run of ${who} failed`, next: `see ${command('log', name)}` }];
}

export function memberProblems(
  name: string,
  { failed, late, unconfirmed, stranded }: Outstanding,
): Finding[] {
  const who = `handler '${name}'`;
  const findings = [
    failed.length > 0 && {
      text: `${who} failed or dropped the last event for ${listed(failed)}, so its list may be wrong`,
      next: `see ${command('log', name)}, fix the cause, and run ${command('sync', name)}, which repeats all joins, so the script must be idempotent`,
    },
    late.length > 0 && {
      text: `events for ${listed(late)} have waited over a minute for ${who}`,
      next: `see 'reeve handlers' and ${command('log', name)} for a run that hangs or keeps failing`,
    },
    unconfirmed.length > 0 && {
      text: `${who} may still list ${listed(unconfirmed)}, which this agent has not seen since it started`,
      next: `wait: the removal follows ${GRACE_MS / 1_000}s after the first contact with a peer, once half of the members are up. If this host has left its cluster, run 'reeve join'. If a host is gone, run 'reeve force-leave NAME'`,
    },
    stranded.length > 0 && {
      text: `${who} may still list ${listed(stranded)}, which its 'members' filter no longer selects`,
      next: "add member-update to the handler's 'events', make the script add an updated member that matches and remove one that does not, and run 'reeve reload'",
    },
  ];
  return findings.filter((finding) => finding !== false);
}

function command(action: string, name: string): string {
  const word = shellWord(name) === name ? name : `"${name}"`;
  return `'reeve handlers ${action} ${word}'`;
}
