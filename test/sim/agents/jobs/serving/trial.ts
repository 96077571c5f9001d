import { seededRandom } from '../../../../../src/base/random.ts';
import { pick, type StageOptions } from '../../stage.ts';
import { type Trial, tryAgents } from '../../trial.ts';
import type { LoadBalancer } from './load-balancer.ts';
import { ServingWorkload } from './workload.ts';

const SITES: readonly (readonly LoadBalancer['kind'][])[] = [['haproxy'], ['nginx'], ['haproxy', 'nginx']];

/** Deploys behind balancers that have their own view. The faults affect only the agents. */
export function tryServing(seed: number, options: StageOptions = {}): Promise<Trial> {
  const random = seededRandom(seed, 'serving site');
  const kinds = pick(random, SITES);
  return tryAgents(seed, {
    hosts: kinds.length + pick(random, [2, 2, 3, 4]),
    workloads: [(stage) => new ServingWorkload(stage, kinds)],
    faults: ['crash', 'graceful stop', 'reeve restart', 'stall'],
    isNetworkIdeal: true,
    faultPeriodMs: 400_000,
    faultLengthsMs: [1_000, 8_000, 30_000, 60_000],
    maxGapsMs: [10_000, 45_000, 90_000],
    ...options,
  });
}
