import type { Millis } from '../../../base/machine.ts';
import type { Vote } from '../paxos-lease/messages.ts';
import type { Proposer } from '../paxos-lease/proposer.ts';

/** What this node knows about the lease of a duty that is configured on this node. */
export interface LeaseStatus {
  readonly leaseMs: Millis;
  /** Why the lease is not in effect. Undefined if the lease is in effect. */
  readonly notInEffect: string | undefined;
  /** The candidates that have no lease configured. The lease takes effect only when this list is empty. */
  readonly withoutLease: readonly string[];
  /** The member that holds an unexpired lease, if this node knows of such a member. */
  readonly holder: LeaseHolder | undefined;
  /**
   * The status of each voter. Empty if the duty has no voters, or if this node is too late in the takeover order to
   * poll the voters.
   */
  readonly voters: readonly VoterStatus[];
}

export interface LeaseHolder {
  readonly name: string;
  readonly epoch: number;
  /** The time until the lease ends, unless the lease is renewed. */
  readonly remainingMs: Millis;
  /** True if only voters report this holder. The holder may still be waiting for a majority. */
  readonly isUnconfirmed?: true;
}

export interface VoterStatus {
  readonly name: string;
  /**
   * `silent` means that the voter has not answered for one lease period. `abstaining` means that the voter has just
   * started without saved state. `unavailable` means that the voter cannot store its votes.
   */
  readonly state: 'voting' | 'silent' | 'abstaining' | 'unavailable';
}

export function voterStatuses(now: Millis, voters: readonly string[], proposer: Proposer): VoterStatus[] {
  return voters.map((name) => ({ name, state: stateOf(proposer.reports.of(now, name)?.vote) }));
}

function stateOf(vote: Vote | undefined): VoterStatus['state'] {
  if (vote === undefined) return 'silent';
  return vote === 'abstaining' || vote === 'unavailable' ? vote : 'voting';
}

/** The holder that the voters report. */
export function reportedHolder(now: Millis, proposer: Proposer | undefined): LeaseHolder | undefined {
  const report = proposer?.reports.runningLease(now);
  return (
    report && {
      name: report.holder,
      epoch: report.epoch,
      remainingMs: report.freeAt - now,
      isUnconfirmed: true,
    }
  );
}
