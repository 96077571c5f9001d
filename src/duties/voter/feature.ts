import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost } from '../../feature/host.ts';
import { MAX_LEASE_MS } from '../core/paxos-lease/messages.ts';
import { VoterService } from '../core/paxos-lease/voter-service.ts';
import { rawMessages } from '../messages.ts';
import { parseVoterState } from './state.ts';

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
    current: (isRestart) => (isRestart ? service.stop() : service.durableState()),
  });
  // The previous agent process must have stopped voting by now, because this process has bound the gossip port.
  const service: VoterService = new VoterService({
    direct: rawMessages(topics),
    now: () => clock.now(),
    state: store.initial,
    save: (onEnd) => void store.save().then((unsaved) => onEnd(unsaved === undefined)),
  });
  return {
    operations: {},
    counters: () => service.counters.values,
    stop: () => void service.stop(),
  } satisfies Feature<unknown>;
}
