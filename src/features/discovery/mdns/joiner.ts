import { hostPort } from '../../../base/address.ts';
import type { Counters } from '../../../base/counters.ts';
import { messageOf } from '../../../base/errors.ts';
import type { Address } from '../../../base/machine.ts';
import type { TraceLevel } from '../../../base/trace.ts';
import { startTimer, type Timer } from '../../../system/timers.ts';

/** When no new address has been discovered for this long, the agent joins the collected addresses as one batch. */
export const QUIET_MS = 100;
/**
 * The maximum number of addresses per batch. Addresses that do not fit in the batch are discovered again by the next
 * poll.
 */
export const MAX_BATCH = 64;
/**
 * The maximum number of remembered addresses. The least recently seen address is evicted first. An evicted address may
 * be joined a second time.
 */
export const MAX_SEEN = 4_096;

export interface JoinerParts {
  /**
   * Makes the agent join `addresses`. Resolves with the number of agents that responded, and rejects if no agent
   * responded.
   */
  readonly join: (addresses: readonly string[]) => Promise<number>;
  readonly log: (level: TraceLevel, text: string) => void;
  readonly counters: Counters;
}

/**
 * Joins discovered addresses, one batch at a time. As in Serf, each address is tried only once, even if the join fails.
 * If the agent later has no peers, it retries the addresses in `tried`.
 */
export class Joiner {
  readonly #parts: JoinerParts;
  /** The addresses discovered so far, least recently seen first. */
  readonly #seen = new Set<string>();
  #batch: string[] = [];
  #quiet: Timer | undefined;
  #joining = false;
  #closed = false;

  constructor(parts: JoinerParts) {
    this.#parts = parts;
  }

  /** At most `MAX_BATCH` addresses that were tried, most recently seen last. Empty while a join is in progress. */
  get tried(): readonly string[] {
    if (this.#joining) return [];
    return [...this.#seen].filter((address) => !this.#batch.includes(address)).slice(-MAX_BATCH);
  }

  offer(address: Address): void {
    if (this.#closed) return;
    const text = hostPort(address);
    const known = this.#seen.delete(text);
    if (!known && this.#batch.length >= MAX_BATCH) {
      this.#parts.counters.add('drop:mdns-batch');
      return;
    }
    this.#seen.add(text);
    if (known) return;
    const [oldest = ''] = this.#seen;
    if (this.#seen.size > MAX_SEEN) this.#seen.delete(oldest);
    this.#batch.push(text);
    clearTimeout(this.#quiet);
    this.#quiet = startTimer(() => void this.#joinAll(), QUIET_MS);
  }

  /** Prevents further joins. The result of a join in progress is not logged. */
  close(): void {
    this.#closed = true;
    this.#batch = [];
    clearTimeout(this.#quiet);
  }

  /** Addresses that arrive during a join go into the next batch. */
  async #joinAll(): Promise<void> {
    if (this.#joining) return;
    this.#joining = true;
    while (this.#batch.length > 0) {
      const addresses = this.#batch;
      this.#batch = [];
      await this.#join(addresses);
    }
    this.#joining = false;
  }

  async #join(addresses: readonly string[]): Promise<void> {
    const { join, log } = this.#parts;
    try {
      const count = await join(addresses);
      if (!this.#closed && count > 0) log('INFO', `Joined ${count} hosts`);
    } catch (error) {
      if (!this.#closed) log('ERR', `Failed to join: ${messageOf(error)}`);
    }
  }
}
