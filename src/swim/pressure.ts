import type { Millis } from '../base/machine.ts';

/** The highest level. Every pressure therefore ends within this time after its cause has ended. */
const MAX_LEVEL_MS = 10_000;

/** A leaky bucket. Each sign raises the level by some milliseconds, and the level falls in real time. */
export class Pressure {
  #emptyAt: Millis = Number.NEGATIVE_INFINITY;

  add(now: Millis, ms: Millis): void {
    this.#emptyAt = Math.min(Math.max(this.#emptyAt, now) + ms, now + MAX_LEVEL_MS);
  }

  /** The level, from 0 (empty) to 1 (full). */
  level(now: Millis): number {
    return Math.max(0, this.#emptyAt - now) / MAX_LEVEL_MS;
  }
}
