// A crash leaves no time to write the last events, so a running node records the hash of each event as it arrives
// (docs/protocol/handlers.md).

import { compareTimes, type LamportTime, laterOf, movedBy } from '../../base/lamport-time.ts';
import type { LastEvents } from '../config.ts';
import { lastEventsOf } from './last-events.ts';
import { wholeNumber } from './line-syntax.ts';

const SEEN = '# seen: ';
const FROM = '# seen-from: ';
/** As many events as a push/pull usually carries. */
export const MAX_SEEN_EVENTS = 512;

type SeenEvent = LastEvents['events'][number];

export function seenLine({ ltime, hash, nameHash }: SeenEvent): string {
  return `${SEEN}${ltime} ${hash} ${nameHash}`;
}

export function isSeenLine(line: string): boolean {
  return line.startsWith(SEEN);
}

/** The start of the record comes last, so that a write that is cut off leaves no incomplete record. */
export function seenLines({ from, events }: LastEvents): string[] {
  return [...events.map(seenLine), `${FROM}${from}`];
}

/** Reads which of the last events a node has received, from the line of a stop or from those of a running node. */
export class SeenEvents {
  #events: SeenEvent[] = [];
  /** Undefined unless the events are known to be complete. */
  #from: LamportTime | undefined;
  #droppedBefore: LamportTime = 0;
  #followsEvent = false;

  get record(): LastEvents | undefined {
    if (this.#from === undefined) return undefined;
    const events = this.#events.toSorted((a, b) => compareTimes(a.ltime, b.ltime));
    return { from: laterOf(this.#from, this.#droppedBefore), events };
  }

  /** Takes every line of the snapshot. */
  apply(line: string, isEventClock: boolean): void {
    // Another release, or a join that skips events, advances the clock without a record of the events.
    if (isEventClock && !this.#followsEvent) this.#reset(undefined);
    this.#followsEvent = isSeenLine(line);
    if (this.#followsEvent) this.#add(line.slice(SEEN.length));
    if (line.startsWith(FROM)) this.#from = wholeNumber(line.slice(FROM.length));
    const atStop = lastEventsOf(line);
    if (atStop !== undefined) this.#reset(atStop);
  }

  #reset(record: LastEvents | undefined): void {
    this.#events = [...(record?.events ?? [])];
    this.#from = record?.from;
    this.#droppedBefore = 0;
  }

  #add(text: string): void {
    const [ltime, hash, nameHash] = text.split(' ').map(wholeNumber);
    if (ltime === undefined || hash === undefined || nameHash === undefined) {
      this.#reset(undefined);
      return;
    }
    this.#events.push({ ltime, hash, nameHash });
    // Dropping half of the events at a time keeps the cost per event low.
    if (this.#events.length < 2 * MAX_SEEN_EVENTS) return;
    const times = this.#events.map((event) => event.ltime).sort(compareTimes);
    this.#droppedBefore = laterOf(this.#droppedBefore, movedBy(times[MAX_SEEN_EVENTS - 1] ?? 0, 1));
    this.#events = this.#events.filter((event) => event.ltime >= this.#droppedBefore);
  }
}
