import type { Millis } from '../base/machine.ts';
import type { WaitConfig } from './config.ts';

/**
 * Combines a burst of changes into one action. The action is due once nothing has changed for `minMs`, and no later
 * than `maxMs` after the first change.
 */
export class Debounce {
  #first: Millis | undefined;
  #last: Millis = 0;
  #removedAt: Millis | undefined;
  #addedAt: Millis = Number.NEGATIVE_INFINITY;
  #loneAdditionAt: Millis = Number.POSITIVE_INFINITY;

  /** Records a new entry. The addition is a lone one if there was no other addition within `quietMs`. */
  added(now: Millis, quietMs: Millis): void {
    if (now - this.#addedAt >= quietMs) this.#loneAdditionAt = Math.min(this.#loneAdditionAt, now);
    this.#addedAt = now;
  }

  /** @param hasRemoval true if the pending changes, taken together, remove an entry */
  touch(now: Millis, hasRemoval = false): void {
    this.#removedAt = hasRemoval ? (this.#removedAt ?? now) : undefined;
    this.#first ??= now;
    this.#last = now;
  }

  /** Forgets the pending changes, after they were applied or reverted. */
  clear(): void {
    this.#first = undefined;
    this.#removedAt = undefined;
    this.#loneAdditionAt = Number.POSITIVE_INFINITY;
  }

  /** Returns the time when the pending changes are due, or `Infinity` if no changes are pending. */
  due(
    { minMs, maxMs, removalMs = Infinity, additionMs = Infinity }: WaitConfig,
    splayMs: Millis = 0,
  ): Millis {
    if (this.#first === undefined) return Number.POSITIVE_INFINITY;
    const quietAt = Math.min(this.#last + minMs, this.#first + Math.max(minMs, maxMs));
    return Math.min(
      quietAt + splayMs,
      (this.#removedAt ?? Infinity) + removalMs,
      this.#loneAdditionAt + additionMs,
    );
  }
}
