import type { Millis } from '../../../../base/machine.ts';
import type { Duty } from '../duty.ts';
import type { Vote } from '../paxos-lease/messages.ts';
import type { Proposer } from '../paxos-lease/proposer.ts';
import type { Candidates } from './candidates.ts';
import type { Holder } from './holders.ts';
import type { OwnLease } from './own-lease.ts';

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
  /** True if the voter still reserves the lease for an earlier holder, as it may do after a reboot. */
  readonly hasOtherHolder?: true;
}

interface StatusSources {
  readonly duty: Duty;
  readonly lease: OwnLease;
  readonly candidates: Candidates | undefined;
  /** The other member whose heartbeats show a running lease. */
  readonly other: Holder | undefined;
  readonly isInquiring: boolean;
}

/** Returns undefined if the duty has no lease. A default lease that is not in effect is normal, and counts as none. */
export function leaseStatusOf(
  now: Millis,
  { duty, lease, candidates, other, isInquiring }: StatusSources,
): LeaseStatus | undefined {
  const { rule, phase, epoch } = duty;
  if (rule.leaseMs === 0) return undefined;
  const { proposer, basis, endsAt } = lease;
  const { self = '', withoutLease = [] } = candidates ?? {};
  if (rule.isLeaseDefault && withoutLease.length > 0) return undefined;
  const own = basis !== undefined && endsAt > now ? { name: self, epoch, until: endsAt } : undefined;
  const known = own ?? other;
  const isAdopting = phase === 'owning' && proposer !== undefined && basis !== 'votes';
  let notInEffect = isAdopting ? 'a majority of the voters has not granted it yet' : undefined;
  if (withoutLease.length > 0) notInEffect = `it is not configured on ${withoutLease.join(', ')}`;
  const isAsking = proposer !== undefined && (proposer.state !== 'idle' || isInquiring);
  return {
    leaseMs: rule.leaseMs,
    notInEffect,
    withoutLease,
    holder: known
      ? { name: known.name, epoch: known.epoch, remainingMs: known.until - now }
      : reportedHolder(now, proposer),
    voters: isAsking ? voterStatuses(now, rule.voters, proposer, known?.name) : [],
  };
}

function voterStatuses(
  now: Millis,
  voters: readonly string[],
  proposer: Proposer,
  holder: string | undefined,
): VoterStatus[] {
  return voters.map((name) => {
    const report = proposer.reports.of(now, name);
    const hasOtherHolder = holder !== undefined && report?.vote === 'held' && report.holder !== holder;
    const state = report?.cannotSave ? 'unavailable' : stateOf(report?.vote);
    return { name, state, ...(hasOtherHolder && { hasOtherHolder }) };
  });
}

function stateOf(vote: Vote | undefined): VoterStatus['state'] {
  if (vote === undefined) return 'silent';
  return vote === 'abstaining' || vote === 'unavailable' ? vote : 'voting';
}

/** The holder that the voters report. */
function reportedHolder(now: Millis, proposer: Proposer | undefined): LeaseHolder | undefined {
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
