import type { Millis } from '../base/machine.ts';

/** The time between two pings to a member that does not answer. */
export const PING_INTERVAL_MS: Millis = 500;
/**
 * A member counts as unreachable after it has missed this many pings in a row. One missed ping is not enough, because
 * packets get lost.
 */
export const MAX_MISSED_PINGS = 3;
/** If no ping was sent for this long, earlier results are discarded. */
export const STALE_MS: Millis = 5_000;
/** The maximum number of members that are pinged in one interval. */
export const MAX_PINGED_MEMBERS = 500;

/** Pings a live member, and calls `answered` at most once if the member responds. */
export type Ping = (name: string, answered: () => void) => void;

interface Unanswered {
  missed: number;
  isPinged: boolean;
}

/** Pings chosen members until they answer. All guards of an agent share the results. */
export class SamplePings {
  readonly #ping: Ping;
  /** In the order in which the members are pinged next. */
  readonly #unanswered = new Map<string, Unanswered>();
  /** When this node sent the last ping that each member acknowledged. */
  readonly #ackedAt = new Map<string, Millis>();
  #roundEndsAt: Millis = Number.NEGATIVE_INFINITY;
  #pingsInRound = 0;
  #hasNewAcks = false;

  constructor(ping: Ping) {
    this.#ping = ping;
  }

  /** When `update` has pings to repeat. */
  get nextDeadline(): Millis {
    return this.#unanswered.size === 0 ? Number.POSITIVE_INFINITY : this.#roundEndsAt;
  }

  /** Counts the missed pings, and returns the unreachable members. Forgets the members that are not in `peers`. */
  update(now: Millis, peers: ReadonlySet<string>): ReadonlySet<string> {
    if (now - this.#roundEndsAt > STALE_MS) this.#unanswered.clear();
    for (const results of [this.#unanswered, this.#ackedAt])
      for (const name of results.keys()) if (!peers.has(name)) results.delete(name);
    // While acks still arrive, the missing ones may be unread in this node's own socket.
    if (this.#hasNewAcks && this.#unanswered.size > 0) this.#roundEndsAt = now + PING_INTERVAL_MS;
    else if (now >= this.#roundEndsAt || this.#unanswered.size === 0) this.#startRound(now);
    this.#hasNewAcks = false;
    return new Set([...this.#unanswered.keys()].filter((name) => this.missed(name) >= MAX_MISSED_PINGS));
  }

  /** Pings the named members that have no result yet, and repeats the missed pings. Call `update` first. */
  ping(now: Millis, names: readonly string[], since: Millis): void {
    for (const name of names) {
      if (!this.#unanswered.has(name) && !this.hasResult(name, since))
        this.#unanswered.set(name, { missed: 0, isPinged: false });
    }
    const due = [...this.#unanswered].filter(([, { isPinged }]) => !isPinged);
    for (const [name, { missed }] of due.slice(0, MAX_PINGED_MEMBERS - this.#pingsInRound)) {
      this.#pingsInRound += 1;
      this.#unanswered.delete(name);
      this.#unanswered.set(name, { missed, isPinged: true });
      this.#ping(name, () => {
        this.#ackedAt.set(name, Math.max(now, this.#ackedAt.get(name) ?? now));
        this.#unanswered.delete(name);
        this.#hasNewAcks = true;
      });
    }
  }

  /** The number of pings that the member has missed in a row. */
  missed(name: string): number {
    return this.#unanswered.get(name)?.missed ?? 0;
  }

  /** True if the member is unreachable, or has answered a ping that was sent after `since` or shortly before. */
  hasResult(name: string, since: Millis): boolean {
    const ackedAt = this.#ackedAt.get(name) ?? Number.NEGATIVE_INFINITY;
    return ackedAt >= since - PING_INTERVAL_MS || this.missed(name) >= MAX_MISSED_PINGS;
  }

  #startRound(now: Millis): void {
    this.#roundEndsAt = now + PING_INTERVAL_MS;
    this.#pingsInRound = 0;
    for (const target of this.#unanswered.values()) {
      if (target.isPinged) target.missed += 1;
      target.isPinged = false;
    }
  }
}
