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
  readonly completeFrom: LamportTime;
  at(ltime: LamportTime): readonly EventBody[];
}

export function hashName(name: string): number {
  return hashEvent(0, { name, payload: null });
}

/** Returns the line for the events before the time `end`, or undefined if there are none. */
export function lastEventsLine(recent: RecentEvents, end: LamportTime): string | undefined {
  let from = end;
  let count = 0;
  const times: LamportTime[] = [];
  while (from > recent.completeFrom && times.length < MAX_LAST_EVENTS) {
    count += recent.at(movedBy(from, -1)).length;
    if (count > MAX_LAST_EVENTS) break;
    from = movedBy(from, -1);
    times.unshift(from);
  }
  const entries = times.flatMap((ltime, distance) =>
    recent.at(ltime).map((event) => `${distance}:${hashEvent(ltime, event)}:${hashName(event.name)}`),
  );
  // The final word shows that the line is whole. A missing entry would make a handled event count as missed.
  return entries.length === 0 ? undefined : `${PREFIX}${from} ${entries.join(' ')} end`;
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
