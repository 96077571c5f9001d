import type { Job } from '../../handler.ts';

/** After this many processes in a row have exited on a catch-up join, the queued catch-up joins are dropped. */
export const MAX_CATCH_UP_EXITS = 3;

export function isCatchUpJoin({ event }: Job): boolean {
  return event.type === 'member-join' && event.catchUp === true;
}

/** Keeps the catch-up for each new process of a persistent handler from ending that process indefinitely. */
export class CatchUpBreaker {
  #exits = 0;
  #isRetryDue = false;

  /**
   * Returns true if the catch-up must be dropped.
   *
   * @param suspect the event on which the process has exited, if any
   */
  exited(suspect: Job | undefined): boolean {
    if (suspect === undefined) return false;
    this.#exits = isCatchUpJoin(suspect) ? this.#exits + 1 : 0;
    this.#isRetryDue ||= this.#exits === MAX_CATCH_UP_EXITS;
    return this.#exits > 0 && this.#exits % MAX_CATCH_UP_EXITS === 0;
  }

  /** The exits may have had another cause, so the first stable process gets one more catch-up. Returns true if it is due. */
  stabilized(): boolean {
    const isDue = this.#isRetryDue;
    this.#isRetryDue = false;
    this.#exits = isDue ? MAX_CATCH_UP_EXITS : 0;
    return isDue;
  }
}
