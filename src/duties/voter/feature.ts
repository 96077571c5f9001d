import type { HealthProblem } from '../../api/health.ts';
import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost } from '../../feature/host.ts';
import { oneLine } from '../../log/log-rate-limit.ts';
import { VoterService } from '../core/lease/voter-service.ts';
import { parseVoterState, VoterStateFile } from './state-file.ts';

/**
 * Lets this agent vote on the lease of any duty whose `voters` include this agent. Voting needs no configuration and no
 * timers.
 */
export function voterFeature({
  direct,
  log,
  config,
  restartState,
}: Pick<FeatureHost, 'direct' | 'log' | 'config' | 'restartState'>) {
  const file = new VoterStateFile(config().values.state_dir, (text) =>
    log.write('WARN', 'agent', oneLine(text)),
  );
  const service = new VoterService(direct, () => performance.now(), {
    // The previous agent process must have stopped voting by now, because this process has bound the gossip port.
    startedAt: performance.now(),
    state: parseVoterState(restartState?.['voter']) ?? file.read(),
    save: (state) => file.write(state),
  });
  return {
    operations: {},
    problems: (): readonly HealthProblem[] => {
      const next = 'make the state directory writable, or free space on its disk';
      return file.problem === undefined
        ? []
        : [{ what: 'voter', severity: 'warning', text: file.problem, next }];
    },
    counters: () => service.counters.values,
    finalRestartState: () => ({ voter: service.stop() }),
    stop: () => void service.stop(),
  } satisfies Feature;
}
