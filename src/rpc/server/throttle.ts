import { sleep } from '../../system/timers.ts';

/** What strangers may take before the agent turns to everything else. */
const TIME_SLICE_MS = 5;

/** Stands for reading a request, and for what an answer costs later. */
const REQUEST_MS = 0.05;

/**
 * Lets strangers take at most half of the agent's time, however many ask, and however much each asks at once. Root, the agent's
 * user and who has shown the key need not wait.
 */
export class UnprivilegedThrottle {
  #spentMs = 0;
  /** Ends when everything else has had as much time as requests had before. */
  #cooldown: Promise<void> | undefined;

  /** Resolves when the next request of a client may be looked at. */
  async wait(isTrusted: () => Promise<boolean>): Promise<void> {
    await this.serve(isTrusted, () => this.#charge(REQUEST_MS));
  }

  /** Does what a client asks for when it may be served. Nothing comes between, or all who wait would be served at once. */
  async serve<T>(isTrusted: () => Promise<boolean>, work: () => T): Promise<Awaited<T>> {
    while (this.#cooldown !== undefined && !(await isTrusted())) await this.#cooldown;
    return await this.spend(work);
  }

  /** Does a part of a request, and counts how long it takes. */
  spend<T>(work: () => T): T {
    const began = performance.now();
    try {
      return work();
    } finally {
      this.#charge(performance.now() - began);
    }
  }

  #charge(ms: number): void {
    this.#spentMs += ms;
    if (this.#spentMs < TIME_SLICE_MS || this.#cooldown !== undefined) return;
    this.#cooldown = sleep(this.#spentMs, { ref: false }).then(() => {
      this.#cooldown = undefined;
    });
    this.#spentMs = 0;
  }
}
