import * as s from '../../api/schema.ts';
import { isLeaseNumber, MAX_LEASE_MS } from '../core/paxos-lease/messages.ts';
import { MAX_VOTER_DUTIES, type VoterState } from '../core/paxos-lease/voter.ts';

const VOTER_STATE = s.object({
  votes: s.list(
    s.object({
      duty: s.text,
      ballotLimit: s.count,
      highestEpoch: s.count,
      holder: s.text,
      claim: s.count,
      epoch: s.count,
      leaseMs: s.count,
      durableMs: s.optional(s.count),
    }),
  ),
  evictedEpoch: s.count,
});

/**
 * Parses the saved votes. Returns undefined if any part is invalid, because a voter that has lost a record must
 * abstain.
 */
export function parseVoterState(json: unknown): VoterState | undefined {
  const state = s.parse(VOTER_STATE, json);
  if (state === undefined || state.votes.length > MAX_VOTER_DUTIES) return undefined;
  const numbers = state.votes.flatMap((vote) => [
    vote.ballotLimit,
    vote.highestEpoch,
    vote.claim,
    vote.epoch,
  ]);
  const isInRange =
    [state.evictedEpoch, ...numbers].every(isLeaseNumber) &&
    state.votes.every(({ leaseMs, durableMs = 0 }) => Math.max(leaseMs, durableMs) <= MAX_LEASE_MS);
  return isInRange ? state : undefined;
}
