import type { Millis } from '../../../../base/machine.ts';
import { type Grants, reachedByMajority } from './grants.ts';
import type { LeaseReply, Vote } from './messages.ts';

/** The latest reply of one voter. */
export interface VoterReport {
  readonly vote: Vote;
  /** The time when this node sent the request that the voter answered. */
  readonly askedAt: Millis;
  /** The member that holds the lease according to this voter. Empty if the voter knows of no holder. */
  readonly holder: string;
  readonly epoch: number;
  /** The time when the voter can grant the lease to a new holder, unless the lease is renewed first. */
  readonly freeAt: Millis;
  /** True if the voter has reserved the lease for the claim with which this node inquired. */
  readonly isReserved: boolean;
  readonly cannotSave: boolean;
}

/**
 * The latest replies of a duty's voters. The replies only help to decide when to ask for the lease. The safety of the
 * lease does not depend on the replies.
 */
export class VoterReports {
  readonly #reports = new Map<string, VoterReport>();
  #voters: readonly string[] = [];
  #maxAgeMs: Millis = 0;

  configure(voters: readonly string[], maxAgeMs: Millis): void {
    this.#voters = voters;
    this.#maxAgeMs = maxAgeMs;
    for (const voter of this.#reports.keys()) if (!voters.includes(voter)) this.#reports.delete(voter);
  }

  record(
    now: Millis,
    voter: string,
    askedAt: Millis,
    { vote, holder, epoch, remainingMs, isReserved, cannotSave }: LeaseReply,
  ): void {
    if (askedAt < (this.#reports.get(voter)?.askedAt ?? -Infinity)) return;
    const freeAt = vote === 'unavailable' ? Infinity : now + remainingMs;
    this.#reports.set(voter, { vote, askedAt, holder, epoch, freeAt, isReserved, cannotSave });
  }

  /** Returns the voter's latest reply, or undefined if the voter has not answered recently. */
  of(now: Millis, voter: string): VoterReport | undefined {
    const report = this.#reports.get(voter);
    return report !== undefined && now - report.askedAt <= this.#maxAgeMs ? report : undefined;
  }

  /**
   * Returns the earliest time at which a majority can grant the lease to a new holder. Returns `Infinity` if fewer than
   * a majority of the voters have answered recently.
   */
  vacantAt(now: Millis): Millis {
    return -reachedByMajority(this.#voters, (voter) => -(this.of(now, voter)?.freeAt ?? Infinity));
  }

  /** True if a majority has either accepted this node's proposal of `epoch`, or has reserved the lease for it. */
  willMajorityGrant(now: Millis, epoch: number, grants: Grants): boolean {
    const willGrant = (voter: string): boolean => {
      const report = this.of(now, voter);
      return report?.epoch === epoch && (report.isReserved || grants.has(voter));
    };
    return this.#voters.filter(willGrant).length > this.#voters.length / 2;
  }

  /** Returns the report that names the unexpired lease with the highest epoch, or undefined if there is no such lease. */
  runningLease(now: Millis): VoterReport | undefined {
    return this.#voters
      .flatMap((voter) => this.of(now, voter) ?? [])
      .filter(({ holder, freeAt }) => holder !== '' && now < freeAt)
      .sort((a, b) => b.epoch - a.epoch || b.freeAt - a.freeAt)[0];
  }
}
