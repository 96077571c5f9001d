import { compareTimes, type LamportTime } from '../base/lamport-time.ts';
import { exactTimeOf, type UserEvent } from './event.ts';

/**
 * The maximum number of buffered user events. Above this limit, the buffered events are emitted early, because each
 * event can take several KiB.
 */
export const MAX_HELD_USER_EVENTS = 1024;

/**
 * Holds user events until their coalescing window ends. For each name, only the events with the highest Lamport time are kept
 * (serf.md 15.3). Several distinct events can share that time.
 */
export class HeldUserEvents {
  readonly #byName = new Map<string, UserEvent[]>();
  #size = 0;

  get full(): boolean {
    return this.#size >= MAX_HELD_USER_EVENTS;
  }

  /** Returns the events that are discarded: the held events that this event replaces, or this event if it is older. */
  hold(event: UserEvent): readonly UserEvent[] {
    const held = this.#byName.get(event.name);
    const first = held?.[0];
    const order = first === undefined ? 1 : compareEvents(event, first);
    if (held === undefined || order > 0) {
      this.#size += 1 - (held?.length ?? 0);
      this.#byName.set(event.name, [event]);
      return held ?? [];
    }
    if (order < 0) return [event];
    this.#size += 1;
    held.push(event);
    return [];
  }

  get events(): UserEvent[] {
    return [...this.#byName.values()].flat();
  }

  /** The Lamport time of the held events with this name, or 0 if there are none. */
  timeOf(name: string): LamportTime {
    const first = this.#byName.get(name)?.[0];
    return first === undefined ? 0 : exactTimeOf(first);
  }

  /** Removes and returns the held events with this name, in order of arrival. */
  takeName(name: string): UserEvent[] {
    const held = this.#byName.get(name) ?? [];
    this.#byName.delete(name);
    this.#size -= held.length;
    return held;
  }
}

export function compareEvents(a: UserEvent, b: UserEvent): number {
  return compareTimes(exactTimeOf(a), exactTimeOf(b));
}
