import type { Millis } from '../../../base/machine.ts';

const WINDOW_MS: Millis = 1_000;
/**
 * The maximum number of clients that get their own query counter within one second. All further clients share one
 * counter.
 */
const MAX_CLIENTS = 4_096;
/** A large response counts as one query for each packet of this size. */
const PACKET_BYTES = 1_232;

/** Limits the number of queries per second from each client address. */
export class RateLimiter {
  /** Queries per second, or 0 for no limit. */
  limit = 0;
  readonly #used = new Map<string, number>();
  #windowEnd: Millis = -Infinity;

  /**
   * Returns how long the client must wait, or 0 if the client's query may be answered. An accepted query counts toward
   * the limit.
   */
  admit(now: Millis, client: string): Millis {
    if (this.limit === 0) return 0;
    if (now >= this.#windowEnd) {
      this.#used.clear();
      this.#windowEnd = now + WINDOW_MS;
    }
    return this.#count(client, 1) > this.limit ? this.#windowEnd - now : 0;
  }

  /** Counts each packet of a response, except the first packet, as one more query from the client. */
  recordResponse(client: string, bytes: number): void {
    if (this.limit > 0 && bytes > PACKET_BYTES) this.#count(client, Math.ceil(bytes / PACKET_BYTES) - 1);
  }

  #count(client: string, queries: number): number {
    const key = this.#used.size < MAX_CLIENTS || this.#used.has(client) ? client : '';
    const used = (this.#used.get(key) ?? 0) + queries;
    this.#used.set(key, used);
    return used;
  }
}
