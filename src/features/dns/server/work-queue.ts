import type { Millis } from '../../../base/machine.ts';
import type { Clock } from '../../../system/platform/clock.ts';

/** The maximum time that DNS queries may use in one turn of the event loop. */
const MAX_TURN_MS: Millis = 5;
/** The maximum number of queued queries. With a longer queue, clients would time out before they get an answer. */
const MAX_WAITING_JOBS = 2_048;

type Job = (now: Millis) => void;

/**
 * Keeps DNS queries from starving gossip. Jobs run immediately until DNS has used `MAX_TURN_MS` in the current turn of
 * the event loop. Further jobs wait for the next turn, so that the agent can answer probes from its peers in between.
 */
export class WorkQueue {
  readonly #clock: Clock;
  #waiting: Job[] = [];
  /** The time at which DNS must yield in the current turn. Undefined until the first job of the turn runs. */
  #turnEnd: Millis | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * True if the queue is full. The caller should then drop new jobs, unless another limit already restricts the number
   * of jobs.
   */
  get isFull(): boolean {
    return this.#waiting.length >= MAX_WAITING_JOBS;
  }

  run(job: Job): void {
    const now = this.#clock.now();
    if (this.#turnEnd === undefined) {
      this.#turnEnd = now + MAX_TURN_MS;
      this.#clock.soon(() => this.#nextTurn());
    }
    if (now < this.#turnEnd) job(now);
    else this.#waiting.push(job);
  }

  #nextTurn(): void {
    const jobs = this.#waiting;
    this.#waiting = [];
    this.#turnEnd = undefined;
    for (const job of jobs) this.run(job);
  }
}
