import { type EntryOf, entriesOf, type Log, type Violation } from '../log.ts';
import { EXITS, type Spans } from './spans.ts';

/** The guarantees of docs/protocol/jobs.md. */

/** The time within which a target that has accepted a run starts its script: the drain's limits, plus 60 s. */
const MAX_START_DELAY_S = 90;

/** One execution of a job's script. A script that was terminated has no end. */
export type Script = EntryOf<'script'> & { readonly end: EntryOf<'script-end'> | undefined };

export function scriptsOf(log: Log): Script[] {
  const ends = entriesOf(log, 'script-end');
  return entriesOf(log, 'script').map((script) => ({
    ...script,
    end: ends.find(({ pid, host, at }) => pid === script.pid && host === script.host && at >= script.at),
  }));
}

interface Run {
  readonly start: EntryOf<'run'>;
  readonly scripts: readonly Script[];
  readonly commands: readonly EntryOf<'cancel' | 'cancelled' | 'resume' | 'retry'>[];
}

export function jobGuarantees(log: Log, spans: Spans): Violation[] {
  const scripts = scriptsOf(log);
  const commands = entriesOf(log, 'cancel', 'cancelled', 'resume', 'retry');
  return entriesOf(log, 'run').flatMap((start) => {
    const isOwn = ({ run }: { readonly run: string }): boolean => run === start.run;
    const run = { start, scripts: scripts.filter(isOwn), commands: commands.filter(isOwn) };
    return [...atMostOnce(run, spans), ...batchLimit(run, spans), ...staysCancelled(run, spans)];
  });
}

function violation(invariant: string, { at, host, run }: Script, text: string): Violation {
  return { invariant, at, text: `${host} started run ${run} ${text}` };
}

function atMostOnce({ scripts, commands }: Run, spans: Spans): Violation[] {
  return scripts.flatMap((script, index) => {
    const { host, round, at } = script;
    const retries = commands.filter((command) => command.type === 'retry' && command.at <= at).length;
    const earlier = scripts
      .slice(0, index)
      .filter(
        (other) => other.host === host && spans.during(['lost-state'], other.at, at, host).length === 0,
      );
    const isRepeated = earlier.length > retries || earlier.some((other) => other.round === round);
    return isRepeated ? [violation('at-most-once', script, 'again')] : [];
  });
}

function batchLimit({ start, scripts, commands }: Run, spans: Spans): Violation[] {
  return scripts.flatMap((script, index) => {
    const { at } = script;
    // The limit needs the witnesses' records. Cancelling on another member may replace the witnesses, as -force does.
    const isForced = commands.some(({ type, host }) => type === 'cancel' && host !== start.host);
    if (isForced || spans.during(['lost-state'], start.at, at).length > 0) return [];
    const earlier = scripts.slice(0, index);
    // A script whose agent has exited has the result `unknown` or `failed`, and no longer occupies a slot.
    const active = earlier.filter(
      (other) => (other.end?.at ?? 0) > at && spans.during(EXITS, other.at, at, other.host).length === 0,
    );
    const limit = earlier.some(({ end }) => end?.ok === true && end.at <= at) ? start.batch : 1;
    const text = `while it was running on ${active.map(({ host }) => host).join(', ')}, and the limit was ${limit}`;
    return active.length < limit ? [] : [violation('batch-limit', script, text)];
  });
}

/** After the coordinator has confirmed a cancellation, only the targets that already have a slot may still start. */
function staysCancelled({ start, scripts, commands }: Run, spans: Spans): Violation[] {
  // Any other command can give the run a second coordinator, which a partition may keep from the cancellation.
  const [, confirmed, next] = commands;
  if (confirmed?.type !== 'cancelled' || confirmed.host !== start.host) return [];
  return scripts
    .filter(({ at }) => at > confirmed.at && at < (next?.at ?? Number.POSITIVE_INFINITY))
    .filter(({ at }, index) => index >= start.batch || at > confirmed.at + MAX_START_DELAY_S)
    .filter(({ at }) => !spans.mayHaveLost(start.host, confirmed.at, at))
    .map((script) => violation('stays-cancelled', script, 'after it was cancelled'));
}
