import type { Millis } from '../../../../base/machine.ts';
import type { Proposer } from '../paxos-lease/proposer.ts';
import { MAX_NEAR_CANDIDATES } from './heartbeats.ts';
import { BEATS_PER_LEASE } from './signals.ts';

/** The minimum difference between the waiting times of two consecutive candidates. */
const MIN_STAGGER_MS: Millis = 250;

/**
 * Decides when it is this node's turn to claim a vacant duty. The candidates take turns in a deterministic order. A
 * candidate that does not claim the duty therefore delays the takeover by only one turn.
 */
export class Succession {
  #vacantSince: Millis | undefined;
  #notBefore: Millis = Number.NEGATIVE_INFINITY;
  /** The member that should act first, because the previous owner handed the duty over to that member. */
  #successor: string | undefined;
  /**
   * The previous owner. This member gets the last turn, because the member may have failed or entered maintenance, and
   * gossip may not show that change yet.
   */
  #previous: string | undefined;
  #releasedAt: Millis = Number.NEGATIVE_INFINITY;
  #inquiredAt: Millis = Number.NEGATIVE_INFINITY;
  #quorumLostAt: Millis | undefined;

  get successor(): string | undefined {
    return this.#successor;
  }

  get previous(): string | undefined {
    return this.#previous;
  }

  get releasedAt(): Millis {
    return this.#releasedAt;
  }

  /** Records that a member holds the lease. */
  recordHolder(name: string): void {
    this.#previous = name;
    this.#successor = undefined;
  }

  recordRelease(now: Millis, name: string, successor: string | undefined): void {
    this.#previous = name;
    this.#successor = successor;
    this.#releasedAt = now;
    this.#vacantSince = undefined;
  }

  /**
   * Restarts the wait for this node's turn. Call this method if the duty is not vacant, or if this node's turn is over.
   */
  reset(): void {
    this.#vacantSince = undefined;
  }

  delayUntil(at: Millis): void {
    this.#notBefore = Math.max(this.#notBefore, at);
  }

  /**
   * When a partition heals, the quorum may return before the owner's heartbeats do. This node therefore waits for as
   * long as it has lacked the quorum, but at most for one lease.
   */
  recordQuorum(now: Millis, hasQuorum: boolean, leaseMs: Millis): void {
    const lostAt = this.#quorumLostAt;
    if (hasQuorum && lostAt !== undefined) this.delayUntil(now + Math.min(leaseMs, now - lostAt));
    this.#quorumLostAt = hasQuorum ? undefined : (lostAt ?? now);
  }

  /** The number of candidates that act before this node. */
  placeOf(self: string, order: readonly string[]): number {
    if (self === this.#successor) return 0;
    const others = order.filter((name) => name !== this.#successor && name !== this.#previous);
    const place = others.includes(self) ? others.indexOf(self) : others.length;
    return this.#successor === undefined ? place : place + 1;
  }

  /**
   * Returns the time when the first candidate may claim the duty. Call this method only if neither heartbeats nor tags
   * show an owner.
   */
  vacantAt(now: Millis, leaseMs: Millis, proposer: Proposer | undefined): Millis {
    // A release message proves that the duty is vacant, even if the voters' last replies still show the released lease.
    if (now - this.#releasedAt < leaseMs) return now;
    return Math.max(proposer?.reports.vacantAt(now) ?? now, this.#notBefore);
  }

  /** Returns when this node may claim the duty. */
  turnAt(now: Millis, place: number, leaseMs: Millis, proposer: Proposer | undefined): Millis {
    const vacantAt = this.vacantAt(now, leaseMs, proposer);
    if (vacantAt > now) {
      this.reset();
      return vacantAt;
    }
    this.#vacantSince ??= now;
    return this.#vacantSince + place * Math.max(MIN_STAGGER_MS, leaseMs / BEATS_PER_LEASE);
  }

  /**
   * Asks the voters who holds the lease. The first candidates in the takeover order ask periodically. These inquiries
   * show which voters answer, and also keep the direct channel sessions with the voters ready for a takeover. Later
   * candidates ask only when they need the answer. Returns when to call this method again.
   */
  inquire(now: Millis, proposer: Proposer, { place, leaseMs, isUrgent }: Inquiry): Millis {
    const isNear = place <= MAX_NEAR_CANDIDATES;
    if (!isNear && !isUrgent) return Number.POSITIVE_INFINITY;
    const intervalMs = isNear && isUrgent ? leaseMs / BEATS_PER_LEASE : leaseMs / 3;
    if (now >= this.#inquiredAt + intervalMs) {
      this.#inquiredAt = now;
      proposer.inquire(now);
    }
    return this.#inquiredAt + intervalMs;
  }
}

interface Inquiry {
  /** This node's position in the takeover order of all candidates. */
  readonly place: number;
  readonly leaseMs: Millis;
  /** True if this node wants to acquire the lease. */
  readonly isUrgent: boolean;
}
