import type { LamportTime } from '../base/lamport-time.ts';
import { compareEvents } from './coalesce-users.ts';
import { exactTimeOf, type UserEvent } from './event.ts';

/** The most events that are released together. They must fit in the buffer of an RPC stream. */
export const MAX_RELEASED_EVENTS = 256;

/** User events that wait for an earlier event. They are sorted by Lamport time, and then by arrival. */
export class WaitingEvents {
  readonly #events: UserEvent[] = [];

  get events(): readonly UserEvent[] {
    return this.#events;
  }

  add(event: UserEvent): void {
    const index = this.#events.findLastIndex((waiting) => compareEvents(waiting, event) <= 0) + 1;
    this.#events.splice(index, 0, event);
  }

  /** Removes and returns the oldest event, unless its Lamport time is after `time`. */
  takeUpTo(time: LamportTime): UserEvent | undefined {
    const [first] = this.#events;
    return first !== undefined && exactTimeOf(first) <= time ? this.#events.shift() : undefined;
  }
}
