export interface SerfEntryQueue {
  /** The `arrival` of the first queued job. Undefined if there is none, or if all jobs are set aside for a restart. */
  readonly nextArrival: number | undefined;
  /** True while a job runs. */
  readonly isActive: boolean;
  /** Starts the first job. */
  admit(): void;
}

/**
 * Runs the `event_handlers` entries one at a time and in order of arrival, as Serf does. A job stays in its own queue until
 * it starts, so that limits, stops and restarts treat it like any other queued job.
 */
export class SerfEntryOrder {
  #isEnabled = false;
  #arrivals = 0;
  /** The queues with work. They are tracked in both modes, because a reload may enable the order while several are active. */
  readonly #queues = new Set<SerfEntryQueue>();
  #isDue = false;

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  set isEnabled(isEnabled: boolean) {
    this.#isEnabled = isEnabled;
    this.#admitSoon();
  }

  nextArrival(): number {
    this.#arrivals += 1;
    return this.#arrivals;
  }

  /** Call this method when a queue has gained, lost or finished a job. */
  update(queue: SerfEntryQueue): void {
    this.#queues[queue.isActive || queue.nextArrival !== undefined ? 'add' : 'delete'](queue);
    if (this.#isEnabled) this.#admitSoon();
  }

  /** The choice is deferred, because the caller may be about to give another queue an earlier job. */
  #admitSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      const idle = [...this.#queues].filter(({ isActive }) => !isActive);
      idle.sort((a, b) => (a.nextArrival ?? 0) - (b.nextArrival ?? 0));
      if (!this.#isEnabled) for (const queue of idle) queue.admit();
      else if (idle.length === this.#queues.size) idle[0]?.admit();
    });
  }
}
