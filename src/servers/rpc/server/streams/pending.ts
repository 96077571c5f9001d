import { Deadlines } from '../../../../base/deadlines.ts';
import type { Millis } from '../../../../base/machine.ts';

/**
 * The maximum number of queries that can be waiting for a response from one connection. If the limit is exceeded, the
 * query with the earliest deadline is forgotten.
 */
const MAX_PENDING_QUERIES = 4096;

/**
 * Maps the query ids that one connection sees to the backend's query ids. Each delivery of a query gets a new id,
 * starting from 1. The id expires at the query's deadline (agent.md 4.1, 4.4). Expired ids are removed when a new query
 * arrives.
 */
export class PendingQueries {
  readonly #now: () => Millis;
  readonly #deadlines = new Deadlines();
  readonly #queries = new Map<number, number>();
  #last = 0;

  constructor(now: () => Millis) {
    this.#now = now;
  }

  get size(): number {
    return this.#queries.size;
  }

  /** Gives the query `queryId` a new id on this connection. */
  register(queryId: number, timeoutMs: number): number {
    this.#expire();
    if (this.#queries.size >= MAX_PENDING_QUERIES) this.#removeEarliest();
    this.#last += 1;
    const id = this.#last;
    this.#queries.set(id, queryId);
    this.#deadlines.set(String(id), this.#now() + timeoutMs, () => this.#queries.delete(id));
    return id;
  }

  /** Returns the backend's query id for the connection's `id`. Returns undefined if `id` is unknown or has expired. */
  find(id: bigint): number | undefined {
    this.#expire();
    return this.#queries.get(Number(id));
  }

  #expire(): void {
    const now = this.#now();
    for (let due = this.#deadlines.take(now); due !== undefined; due = this.#deadlines.take(now)) due(now);
  }

  #removeEarliest(): void {
    this.#deadlines.take(Number.POSITIVE_INFINITY)?.(this.#now());
  }
}
