import { sleep } from '../../../system/timers.ts';

/** How long unprivileged clients are served before the agent yields to other work. */
const TIME_SLICE_MS = 5;

/** The longest pause. If the host is paused during a request, that time would otherwise be charged in full. */
const MAX_COOLDOWN_MS = 1_000;

/** The estimated cost of reading a request and later sending its reply. */
const REQUEST_MS = 0.05;

/**
 * Limits all unprivileged clients together to half of the agent's time, regardless of how many clients there are and
 * how fast they send requests. Root, the agent's user and clients with the key are not throttled.
 */
export class UnprivilegedThrottle {
  #spentMs = 0;
  /**
   * Set while unprivileged clients are paused. The pause lasts as long as the agent spent on the preceding
   * requests of those clients.
   */
  #cooldown: Promise<void> | undefined;

  /** Resolves when a client's next request may be read. */
  async wait(isTrusted: () => Promise<boolean>): Promise<void> {
    await this.serve(isTrusted, () => this.#charge(REQUEST_MS));
  }

  /**
   * Runs `work` when the cooldown ends. There must be no `await` between the cooldown check and `work`. Otherwise all
   * waiting clients would pass the check together.
   */
  async serve<T>(isTrusted: () => Promise<boolean>, work: () => T): Promise<Awaited<T>> {
    while (this.#cooldown !== undefined && !(await isTrusted())) await this.#cooldown;
    return await this.spend(work);
  }

  /** Runs part of a request and charges its duration to the budget. */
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
    this.#cooldown = sleep(Math.min(this.#spentMs, MAX_COOLDOWN_MS), { ref: false }).then(() => {
      this.#cooldown = undefined;
    });
    this.#spentMs = 0;
  }
}
