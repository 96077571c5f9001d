import type { Millis } from '../../../../base/machine.ts';

/** The fraction of a lease that the holder uses. The remainder is a margin for clock drift of up to 1.5 % per clock. */
export const USABLE_LEASE_SHARE = 0.97;

/** Returns the highest value that a majority of the voters has reached or exceeded. */
export function reachedByMajority(voters: readonly string[], measure: (voter: string) => number): number {
  return voters.map(measure).sort((a, b) => b - a)[voters.length >> 1] ?? -Infinity;
}

/** Records, for one claim, which proposals each voter has accepted. */
export class Grants {
  readonly #askedAt = new Map<string, Millis>();
  readonly #until = new Map<string, Millis>();

  /**
   * Records a grant. This node measures the lease from the time when this node sent the request. The lease therefore
   * expires on this node before it expires on the voter.
   */
  add(voter: string, askedAt: Millis, leaseMs: Millis): void {
    const until = askedAt + leaseMs * USABLE_LEASE_SHARE;
    this.#until.set(voter, Math.max(until, this.#until.get(voter) ?? until));
    this.#askedAt.set(voter, Math.max(askedAt, this.#askedAt.get(voter) ?? askedAt));
  }

  has(voter: string): boolean {
    return this.#until.has(voter);
  }

  /** Returns the time until which a majority of these voters has granted the lease. */
  until(voters: readonly string[]): Millis {
    return reachedByMajority(voters, (voter) => this.#until.get(voter) ?? -Infinity);
  }

  /** Returns the send time of the latest renewal that a majority of these voters accepted. */
  renewedAt(voters: readonly string[]): Millis {
    return reachedByMajority(voters, (voter) => this.#askedAt.get(voter) ?? -Infinity);
  }
}
