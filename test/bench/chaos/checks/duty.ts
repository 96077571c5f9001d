import { type Entry, type EntryOf, entriesOf, type Log, type Violation, VOTERS } from '../log.ts';
import type { Span, Spans } from './spans.ts';

/** The guarantees of docs/protocol/duties.md. A host acts as the owner from `acquired` until `lost`. */

const KILLS = ['kill', 'lost-state'] as const;

/** The time that an agent gets after a stall to notice that its lease has ended, and to run its script. */
const MAX_WAKE_S = 3;

/**
 * An owner starts its `duty-lost` script while a third of the lease remains. If the owner is killed or frozen before
 * that, its lease therefore protects it for at least this share of a lease. The difference is left for the script.
 */
const REMAINING_SHARE = 1 / 4;

/** Reports each time at which a host acquires the duty while another host still acts as its owner. */
export function oneOwner(log: Log, spans: Spans, leaseS: number): Violation[] {
  const entries = entriesOf(log, 'acquired', 'lost');
  /** Only a running agent can stop the work. A graceful stop is no excuse, because it hands the duty over. */
  const isExcused = ({ host, at: since }: Entry, at: number): boolean => {
    const hasExpired = ({ from }: Span): boolean => at >= from + leaseS * REMAINING_SHARE;
    const givesUpInTime = ({ to }: Span): boolean => {
      const next = entries.find((entry) => entry.host === host && entry.at >= at) ?? log.at(-1);
      const isHaltedAgain = spans
        .during([...KILLS, 'stall'], to, to + MAX_WAKE_S, host)
        .some((span) => span.to > to);
      return (next?.at ?? 0) <= to + MAX_WAKE_S || isHaltedAgain;
    };
    const stalls = spans.during(['stall'], at - MAX_WAKE_S, at, host).filter(givesUpInTime);
    return [...spans.during(KILLS, since, at, host), ...stalls].some(hasExpired);
  };
  const acting = new Map<string, Entry>();
  const found: Violation[] = [];
  for (const entry of entries) {
    const { type, host, at } = entry;
    acting.delete(host);
    if (type === 'lost') continue;
    for (const other of acting.values()) {
      const text = `${host} acquired the duty while ${other.host} still acted as its owner`;
      if (!wokeRecently(spans, host, at) && !isExcused(other, at))
        found.push({ invariant: 'one-owner', at, text });
    }
    acting.set(host, entry);
  }
  return found;
}

/** An agent can be frozen between checking its lease and starting its script. Only fencing protects against that. */
function wokeRecently(spans: Spans, host: string, at: number): boolean {
  return spans.during(['stall'], at - 1, at, host).length > 0;
}

export function epochsIncrease(log: Log, spans: Spans, leaseS: number): Violation[] {
  const found: Violation[] = [];
  let last: EntryOf<'acquired'> | undefined;
  for (const entry of entriesOf(log, 'acquired')) {
    const { host, epoch, at } = entry;
    if (last?.host === host && last.epoch === epoch) continue;
    if (last !== undefined && epoch <= last.epoch) {
      if (wokeRecently(spans, host, at)) continue;
      // After a voter has lost its state, the order of the epochs depends on the wall clocks.
      const dependsOnClocks =
        spans.during(['lost-state'], last.at - leaseS, at).some((span) => VOTERS.includes(span.host)) &&
        spans.during(['clock-step'], 0, at).length > 0;
      const text = `${host} acquired epoch ${epoch} after ${last.host} had epoch ${last.epoch}`;
      if (!dependsOnClocks) found.push({ invariant: 'epochs-increase', at, text });
    }
    last = entry;
  }
  return found;
}
