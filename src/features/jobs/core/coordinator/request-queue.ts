import type { Millis } from '../../../../base/machine.ts';
import type { SendRequest } from '../link.ts';

/**
 * The maximum number of open requests per run. The direct channel allows 48, and other features need some of that
 * capacity.
 */
export const MAX_OPEN_REQUESTS = 32;

/** Builds and sends at most one request. */
type Task = (now: Millis) => void;

/**
 * Limits the number of open requests. A task builds its request only when its turn comes. A waiting task therefore
 * holds no copy of the run's input, and each request reflects the state at the time of sending.
 */
export class RequestQueue {
  readonly #send: SendRequest;
  readonly #limit: number;
  readonly #afterReply: (now: Millis) => void;
  readonly #tasks = new Set<Task>();
  #open = 0;
  #holds = 0;
  /** The requests that were built during a hold. */
  readonly #held: (() => void)[] = [];

  /** @param afterReply called after the outcome of each request has been handled; this callback must call `flush` */
  constructor(send: SendRequest, limit: number, afterReply: (now: Millis) => void) {
    this.#send = send;
    this.#limit = limit;
    this.#afterReply = afterReply;
  }

  get isIdle(): boolean {
    return this.#open === 0 && this.#tasks.size === 0;
  }

  /** Sends a request at once, unless the queue is on hold. The request counts as open, even if it exceeds the limit. */
  readonly send: SendRequest = (member, topic, message, settled) => {
    this.#open += 1;
    const send = (): void =>
      this.#send(member, topic, message, (now, outcome) => {
        this.#open -= 1;
        settled(now, outcome);
        this.#afterReply(now);
      });
    if (this.#holds === 0) send();
    else this.#held.push(send);
  };

  /** Holds all requests and tasks back until the returned function is called. The caller must then call `flush`. */
  hold(): () => void {
    this.#holds += 1;
    return () => {
      this.#holds -= 1;
      if (this.#holds === 0) for (const send of this.#held.splice(0)) send();
    };
  }

  /** Queues a task, unless the same task is already queued. */
  add(task: Task): void {
    this.#tasks.add(task);
  }

  /** Runs waiting tasks until the limit is reached. Returns true if any task has run. */
  flush(now: Millis): boolean {
    let hasRun = false;
    for (const task of this.#tasks) {
      if (this.#open >= this.#limit || this.#holds > 0) break;
      this.#tasks.delete(task);
      task(now);
      hasRun = true;
    }
    return hasRun;
  }

  clear(): void {
    this.#tasks.clear();
  }
}
