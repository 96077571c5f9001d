// The event clock does not show whether every event up to its time has arrived, because two senders can use the same
// Lamport time. A node that stops therefore records the hashes of its last events (docs/protocol/handlers.md).

import { type LamportTime, movedBy } from '../../base/lamport-time.ts';
import type { LastEvents } from '../config.ts';
import { hashEvent } from '../events/digest.ts';
import type { EventBody } from '../messages.ts';
import { wholeNumber } from './line-syntax.ts';

const PREFIX = '# last-events: ';
/** This many events fit in one snapshot line. It also limits the number of Lamport times. */
export const MAX_LAST_EVENTS = 128;
/** The distance from the first time, the hash of the event, and the hash of its name. */
const ENTRY = /^(\d+):(\d+):(\d+)$/;

export interface RecentEvents {
  readonly accountedFrom: LamportTime;
  at(ltime: LamportTime): readonly EventBody[];
}

export function hashName(name: string): number {
  return hashEvent(0, { name, payload: null });
}

export function hashesOf(ltime: LamportTime, event: EventBody): LastEvents['events'][number] {
  return { ltime, hash: hashEvent(ltime, event), nameHash: hashName(event.name) };
}

/**
 * Returns the last events before the time `end`.
 *
 * @param earlier the record of the previous run. It is continued, because a short run may not have met the peer that has
 *   a missing event.
 */
export function lastEventsBefore(recent: RecentEvents, end: LamportTime, earlier?: LastEvents): LastEvents {
  let from = end;
  let events: LastEvents['events'] = [];
  while (from > recent.accountedFrom && from > movedBy(end, -MAX_LAST_EVENTS)) {
    const ltime = movedBy(from, -1);
    const saved = earlier?.events.filter((event) => event.ltime === ltime) ?? [];
    const all = [...saved, ...recent.at(ltime).map((event) => hashesOf(ltime, event))];
    const distinct = new Map(all.map((event) => [event.hash, event]));
    if (events.length + distinct.size > MAX_LAST_EVENTS) break;
    events = [...distinct.values(), ...events];
    from = ltime;
  }
  return { from, events };
}

/** Returns the line for `lastEventsBefore`, or undefined if it would cover no time. */
export function lastEventsLine(
  recent: RecentEvents,
  end: LamportTime,
  earlier?: LastEvents,
): string | undefined {
  const { from, events } = lastEventsBefore(recent, end, earlier);
  const entries = events.map(
    ({ ltime, hash, nameHash }) => `${BigInt(ltime) - BigInt(from)}:${hash}:${nameHash}`,
  );
  // The final word shows that the line is whole. A missing entry would make a handled event count as missed.
  return from === end ? undefined : `${PREFIX}${[from, ...entries, 'end'].join(' ')}`;
}

/** Returns undefined for any other line, and for a damaged one. */
export function lastEventsOf(line: string): LastEvents | undefined {
  if (!line.startsWith(PREFIX)) return undefined;
  const [first = '', ...words] = line.slice(PREFIX.length).split(' ');
  const from = wholeNumber(first);
  if (from === undefined || words.pop() !== 'end') return undefined;
  const events = words.flatMap((word) => {
    const [, distance, hash, nameHash] = ENTRY.exec(word) ?? [];
    if (distance === undefined || Number(distance) >= MAX_LAST_EVENTS) return [];
    return { ltime: movedBy(from, Number(distance)), hash: Number(hash), nameHash: Number(nameHash) };
  });
  return events.length === words.length ? { from, events } : undefined;
}
