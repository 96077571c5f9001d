import { seededRandom } from '../../../../../src/base/random.ts';
import { pick, type StageOptions } from '../../stage.ts';
import { type Trial, tryAgents } from '../../trial.ts';
import { PromiseWorkload } from './workload.ts';

/** Deploys with long pauses between them, so that many runs reach their verdict. */
export function tryPromise(seed: number, options: StageOptions = {}): Promise<Trial> {
  return tryAgents(seed, {
    hosts: pick(seededRandom(seed, 'promise hosts'), [3, 4, 4, 5, 6]),
    workloads: [(stage) => new PromiseWorkload(stage)],
    faults: ['partition', 'crash', 'power loss', 'graceful stop', 'reeve restart', 'stall'],
    faultPeriodMs: 300_000,
    faultLengthsMs: [1_000, 8_000, 30_000, 60_000],
    maxGapsMs: [10_000, 45_000, 90_000],
    ...options,
  });
}
