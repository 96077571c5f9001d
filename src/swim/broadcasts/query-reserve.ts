import type { Millis } from '../../base/machine.ts';

/** The number of eager datagrams with queries that may be sent beyond the send budget. */
export const QUERY_RESERVE = 25;
/** The reserve is full again when no query has needed it for this many gossip intervals. */
const REFILL_INTERVALS = 5;

/**
 * Lets queries pass an exhausted send budget (memberlist.md 4.12). A script waits for the responses to one query before
 * it sends the next, so a query that waited for a batch would still travel alone. The reserve refills only in a pause,
 * so a continuous stream of queries is batched like any other stream.
 */
export class QueryReserve {
  readonly #refillMs: Millis;
  #left = QUERY_RESERVE;
  #lastNeededAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(gossipIntervalMs: Millis) {
    this.#refillMs = REFILL_INTERVALS * gossipIntervalMs;
  }

  /** Deducts one datagram and returns true, unless the reserve is empty. */
  take(now: Millis): boolean {
    if (now - this.#lastNeededAt >= this.#refillMs) this.#left = QUERY_RESERVE;
    this.#lastNeededAt = now;
    if (this.#left === 0) return false;
    this.#left -= 1;
    return true;
  }
}
