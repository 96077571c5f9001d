import type { Millis } from '../base/machine.ts';

/**
 * The time for which events are held. It ends `quiescentMs` after the last one or `periodMs` after the first, whichever is
 * earlier (serf.md 15.3). Starts closed; `close` ends the window.
 *
 * With a `leadMs`, the window after a quiet time is only that long, so that a single event hardly waits. What follows it is
 * held as usual. The very first window is always long: it collects the members that a node meets when it starts.
 */
export class QuietWindow {
  readonly #periodMs: number;
  readonly #quiescentMs: number;
  readonly #leadMs: number;
  #endedAt: Millis | undefined;
  #periodEnd: Millis = Number.POSITIVE_INFINITY;
  #quietEnd: Millis = Number.POSITIVE_INFINITY;

  /** @param leadMs how long the first event after a quiet time is held; 0 for as long as the others */
  constructor(periodMs: number, quiescentMs: number, leadMs = 0) {
    this.#periodMs = periodMs;
    this.#quiescentMs = quiescentMs;
    this.#leadMs = leadMs;
  }

  /** False when either length is 0: then nothing is held. */
  get enabled(): boolean {
    return this.#periodMs > 0 && this.#quiescentMs > 0;
  }

  /** An event is held from `now` on. */
  touch(now: Millis): void {
    if (this.#periodEnd === Number.POSITIVE_INFINITY) this.#periodEnd = now + this.#lengthAt(now);
    this.#quietEnd = now + this.#quiescentMs;
  }

  close(): void {
    if (this.deadline() < Number.POSITIVE_INFINITY) this.#endedAt = this.deadline();
    this.#periodEnd = Number.POSITIVE_INFINITY;
    this.#quietEnd = Number.POSITIVE_INFINITY;
  }

  /** When the window ends; `Infinity` while it is closed. */
  deadline(): Millis {
    return Math.min(this.#periodEnd, this.#quietEnd);
  }

  #lengthAt(now: Millis): number {
    const isAlone = this.#endedAt !== undefined && now - this.#endedAt >= this.#quiescentMs;
    return isAlone && this.#leadMs > 0 ? Math.min(this.#leadMs, this.#periodMs) : this.#periodMs;
  }
}
