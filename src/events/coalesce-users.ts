import { compareTimes, type LamportTime } from '../base/lamport-time.ts';
import { exactTimeOf, type UserEvent } from './event.ts';

/**
 * The maximum number of buffered user events. Above this limit, the buffered events are emitted early, because each
 * event can take several KiB.
 */
export const MAX_BUFFERED_USER_EVENTS = 1024;

/**
 * Buffers user events until their coalescing window ends. For each name, only the events with the highest Lamport time are kept
 * (serf.md 15.3). Several distinct events can share that time.
 */
export class BufferedUserEvents {
  readonly #byName = new Map<string, UserEvent[]>();
  #size = 0;

  get full(): boolean {
    return this.#size >= MAX_BUFFERED_USER_EVENTS;
  }

  /** Returns the events that are discarded: the buffered events that this event replaces, or this event if it is older. */
  add(event: UserEvent): readonly UserEvent[] {
    const buffered = this.#byName.get(event.name);
    const first = buffered?.[0];
    const order = first === undefined ? 1 : compareEvents(event, first);
    if (buffered === undefined || order > 0) {
      this.#size += 1 - (buffered?.length ?? 0);
      this.#byName.set(event.name, [event]);
      return buffered ?? [];
    }
    if (order < 0) return [event];
    this.#size += 1;
    buffered.push(event);
    return [];
  }

  get events(): UserEvent[] {
    return [...this.#byName.values()].flat();
  }

  /** The Lamport time of the buffered events with this name, or 0 if there are none. */
  timeOf(name: string): LamportTime {
    const first = this.#byName.get(name)?.[0];
    return first === undefined ? 0 : exactTimeOf(first);
  }

  /** Removes and returns the buffered events with this name, in order of arrival. */
  takeName(name: string): UserEvent[] {
    const buffered = this.#byName.get(name) ?? [];
    this.#byName.delete(name);
    this.#size -= buffered.length;
    return buffered;
  }
}

export function compareEvents(a: UserEvent, b: UserEvent): number {
  return compareTimes(exactTimeOf(a), exactTimeOf(b));
}
