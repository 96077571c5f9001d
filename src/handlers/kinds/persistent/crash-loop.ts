import type { Job } from '../../handler.ts';

/** After this many processes in a row have exited on a catch-up join, the queued catch-up joins are dropped. */
export const MAX_CATCH_UP_EXITS = 3;

export function isCatchUpJoin({ event }: Job): boolean {
  return event.type === 'member-join' && event.catchUp === true;
}

/** Breaks the crash loop in which each new process of a persistent handler exits on the catch-up joins that it receives. */
export class CatchUpBreaker {
  #exits = 0;
  #isRetryDue = false;

  /** Records an exit, and returns true if the catch-up must be dropped. `suspect` is the event that may have caused the exit. */
  exited(suspect: Job | undefined): boolean {
    if (suspect === undefined) return false;
    this.#exits = isCatchUpJoin(suspect) ? this.#exits + 1 : 0;
    this.#isRetryDue ||= this.#exits === MAX_CATCH_UP_EXITS;
    return this.#exits > 0 && this.#exits % MAX_CATCH_UP_EXITS === 0;
  }

  /** Records a stable process. Returns true if a dropped catch-up gets its one retry, as the exits may have had another cause. */
  stabilized(): boolean {
    const isDue = this.#isRetryDue;
    this.#isRetryDue = false;
    this.#exits = isDue ? MAX_CATCH_UP_EXITS : 0;
    return isDue;
  }
}
