import { type LamportTime, laterOf, movedBy } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';

/** Every push/pull carries the table. Beyond this limit, the name with the oldest event is dropped. */
export const MAX_FORGOTTEN_NAMES = 64;
export const MAX_FORGOTTEN_NAME_LENGTH = 128;

export interface ForgottenEvent {
  readonly name: string;
  readonly ltime: LamportTime;
  /** The latest time at which the event can have been sent. */
  readonly sentAt: Millis;
}

/**
 * Keeps the name and the time of each name's newest event that is no longer passed on. A later time in a peer's table proves
 * that this node has missed an event of that name. An unused Lamport time proves nothing, because Serf skips times.
 */
export class ForgottenEvents {
  readonly #newest = new Map<string, ForgottenEvent>();
  /** The Lamport time after the last event that the table has dropped. */
  #completeFrom: LamportTime = 0;

  get all(): ForgottenEvent[] {
    return [...this.#newest.values()];
  }

  /** True if the table certainly has had neither this event nor a later one of its name. */
  lacks({ name, ltime }: ForgottenEvent): boolean {
    const isNewer = ltime > (this.#newest.get(name)?.ltime ?? 0);
    return isNewer && ltime >= this.#completeFrom && name.length <= MAX_FORGOTTEN_NAME_LENGTH;
  }

  add(event: ForgottenEvent): void {
    if (!this.lacks(event)) return;
    this.#newest.set(event.name, event);
    if (this.#newest.size <= MAX_FORGOTTEN_NAMES) return;
    const oldest = this.all.reduce((a, b) => (b.ltime < a.ltime ? b : a));
    this.#newest.delete(oldest.name);
    this.#completeFrom = laterOf(this.#completeFrom, movedBy(oldest.ltime, 1));
  }

  clear(): void {
    this.#newest.clear();
    this.#completeFrom = 0;
  }
}
