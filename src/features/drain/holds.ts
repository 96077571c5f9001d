// Reports how maintenance and the balancers' guards affect each other.

import { listed } from '../../base/format.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import { askEach } from '../../system/platform/ask.ts';
import { type Clock, sleep } from '../../system/platform/clock.ts';
import type { Balancer } from '../../view-policy/balancer.ts';
import type { DrainerParts } from './drainer.ts';
import type { DrainReply } from './messages.ts';

/** How long `maint on` waits for its change to reach the balancers. */
const MAX_WAIT_MS: Millis = 2_000;
const POLL_MS: Millis = 100;
const MAX_ASKED = 32;
const MAX_NOTES = 3;
const MAX_NOTE_CHARS = 400;
/** A host's maintenance may reach a balancer this long before the host's first request. */
const GOSSIP_MS: Millis = 2_000;
const MAX_DRAINS = 1_024;

export function keptReply(
  balancers: readonly Balancer[],
  node: string,
  service: string,
): DrainReply<'drain-kept'> {
  const answers = balancers.map(({ label, keeps }) => ({ label, hold: keeps?.(node, service) }));
  return {
    isPending: answers.some(({ hold }) => hold === 'pending'),
    kept: answers.flatMap(({ label, hold }) =>
      hold === undefined || hold === 'pending' ? [] : [{ label, guard: hold.guard }],
    ),
  };
}

/**
 * Returns a note for each balancer that keeps sending requests to a host or a service that has entered maintenance.
 * @param balancers the members that are known to list this host
 */
export async function keptNotes(
  parts: Pick<DrainerParts, 'clock' | 'self' | 'send' | 'members'> & { readonly signal: AbortSignal },
  balancers: readonly string[],
  message: { readonly node: string; readonly service: string },
): Promise<string[]> {
  const { clock, send, members, self } = parts;
  const expired = new AbortController();
  const cancelTimeout = clock.after(MAX_WAIT_MS, () => expired.abort());
  const signal = AbortSignal.any([parts.signal, expired.signal]);
  const known =
    message.node === self
      ? balancers
      : await send(message.node, 'drain-balancers', {}, signal).then(
          (reply) => reply.balancers,
          () => [],
        );
  const alive = new Set(members().flatMap(({ name, status }) => (status === 'alive' ? [name] : [])));
  // A balancer that has only just listed the host may not have said so yet.
  const candidates = new Set([self, message.node, ...(known.length > 0 ? known : alive)]).intersection(alive);
  const open = new Set(candidates.values().take(MAX_ASKED));
  const notes: string[] = [];
  while (open.size > 0 && !signal.aborted) {
    await askEach(send, [...open], {
      topic: 'drain-kept',
      message,
      signal,
      onAnswer(member, answer) {
        const reply = answer.kind === 'reply' ? answer.reply : undefined;
        if (reply?.isPending && reply.kept.length === 0) return;
        open.delete(member);
        for (const { label, guard } of reply?.kept.slice(0, MAX_NOTES) ?? [])
          notes.push(keptNote(member, label, guard).slice(0, MAX_NOTE_CHARS));
      },
    });
    if (open.size > 0) await sleep(clock, POLL_MS, signal);
  }
  cancelTimeout();
  return notes.sort().slice(0, MAX_NOTES);
}

function keptNote(member: string, label: string, guard: string): string {
  return `it still gets requests: on ${member}, the guard '${guard}' of ${label} keeps it listed, because too few others are in service; to remove it anyway, run 'reeve handlers approve NAME' there`;
}

/** Tells each drained host about the holds that have ended during its maintenance, so that its run can report them. */
export class EndedHolds {
  readonly #clock: Pick<Clock, 'now'>;
  /** When each host first asked for a confirmation of its current maintenance. */
  readonly #drains = new Map<string, { readonly maint: string; readonly since: Millis }>();
  #reportedUntil: Millis = -Infinity;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  asked(node: string, maint: string): void {
    if (maint !== '' && this.#drains.get(node)?.maint !== maint)
      keepNewest(this.#drains, node, { maint, since: this.#clock.now() - GOSSIP_MS }, MAX_DRAINS);
  }

  /** Call this method when the host's return is confirmed. Each hold is reported once. */
  returned(node: string, balancers: readonly Balancer[]): string[] {
    const since = Math.max(this.#drains.get(node)?.since ?? Infinity, this.#reportedUntil);
    this.#drains.delete(node);
    return balancers.flatMap(({ label, endedHold }) => {
      if (endedHold === undefined || endedHold.at <= since) return [];
      this.#reportedUntil = Math.max(this.#reportedUntil, endedHold.at);
      return `the run has ended the hold of ${label}, which no longer lists ${listed(endedHold.removed)}`;
    });
  }
}
