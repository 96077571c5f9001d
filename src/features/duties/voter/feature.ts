import * as s from '../../../api/schema.ts';
import { bytesOfText } from '../../../base/bytes.ts';
import type { Feature } from '../../../feature-api/feature.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import { digestOf } from '../../../wire/digest.ts';
import { isLeaseNumber, MAX_LEASE_MS } from '../core/paxos-lease/messages.ts';
import { MAX_VOTER_DUTIES, type VoterState } from '../core/paxos-lease/voter.ts';
import { VoterService } from '../core/paxos-lease/voter-service.ts';
import { rawMessages } from '../messages.ts';

const DISK_CHECK_MS = 1_000;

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
 * Lets this agent vote on the lease of any duty whose `voters` include this agent. Voting needs no configuration and no
 * timers.
 */
export function voterFeature({
  clock,
  stores,
  topics,
}: Pick<FeatureHost<unknown>, 'clock' | 'stores' | 'topics'>) {
  const store = stores.open({
    file: 'votes.json',
    restartKey: 'voter',
    what: 'voter',
    subject: 'its votes',
    consequence: 'it refuses to vote for new lease holders',
    ifUnreadable: `This agent does not vote on leases during its first ${MAX_LEASE_MS / 1_000} seconds, and then replaces the file.`,
    parse: parseVoterState,
    isReserved: true,
    current: (isRestart) => (isRestart ? service.stop() : withChecksum(service.durableState())),
  });
  let disk = { isReadOnly: false, checkedAt: Number.NEGATIVE_INFINITY };
  const cannotSave = (): boolean => {
    if (clock.now() - disk.checkedAt >= DISK_CHECK_MS)
      disk = { isReadOnly: stores.isReadOnly, checkedAt: clock.now() };
    return disk.isReadOnly || store.failure !== undefined;
  };
  // The previous agent process must have stopped voting by now, because this process has bound the gossip port.
  const service: VoterService = new VoterService({
    direct: rawMessages(topics),
    now: () => clock.now(),
    state: store.initial,
    cannotSave,
    save: (onEnd) => void store.save().then((unsaved) => onEnd(unsaved === undefined)),
  });
  return {
    operations: {},
    counters: () => service.counters.values,
    stop: () => void service.stop(),
  } satisfies Feature<unknown>;
}

function withChecksum(state: VoterState | undefined): object | undefined {
  return state && { ...state, checksum: checksumOf(state) };
}

function checksumOf({ votes, evictedEpoch }: VoterState): string {
  return digestOf(bytesOfText(JSON.stringify([votes, evictedEpoch])));
}

/**
 * Parses the saved votes. Returns undefined if any part is invalid, because a voter that has lost a record must
 * abstain.
 */
function parseVoterState(json: unknown): VoterState | undefined {
  const state = s.parse(VOTER_STATE, json);
  if (state === undefined || state.votes.length > MAX_VOTER_DUTIES) return undefined;
  // Earlier releases write no checksum, and never overwrite the file in place.
  const saved = json as VoterState & { readonly checksum?: unknown };
  if (saved.checksum !== undefined && saved.checksum !== checksumOf(saved)) return undefined;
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
