import type { Millis } from '../base/machine.ts';

/**
 * Lifeguard's local health score. 0 is healthy. Each sign that this node is slow adds one and stretches its probe
 * interval, so that a slow node raises fewer false suspicions (memberlist.md 4.3).
 */
export class Awareness {
  readonly #limit: number;
  #score = 0;

  /** @param maxMultiplier the score stays below this */
  constructor(maxMultiplier: number) {
    this.#limit = Math.max(1, maxMultiplier) - 1;
  }

  get score(): number {
    return this.#score;
  }

  apply(delta: number): void {
    this.#score = Math.min(this.#limit, Math.max(0, this.#score + delta));
  }

  /** Multiplies `ms` by the score plus one, which by default is at most 8. */
  scale(ms: Millis): Millis {
    return ms * (this.#score + 1);
  }
}
