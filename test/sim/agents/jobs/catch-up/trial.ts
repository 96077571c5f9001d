import { seededRandom } from '../../../../../src/base/random.ts';
import { pick, type StageOptions } from '../../stage.ts';
import { type Trial, tryAgents } from '../../trial.ts';
import { CatchUpWorkload } from './workload.ts';

const MAX_HOSTS = 40;
/** Every seed that is a multiple of this number has `MAX_HOSTS`. */
const LARGE_SEED = 25;

/** Deploys during partitions, crashes and steps of the wall clock. A fault often outlasts a whole deploy. */
export function tryCatchUp(seed: number, options: StageOptions = {}): Promise<Trial> {
  const hosts = pick(seededRandom(seed, 'catch-up hosts'), [3, 4, 4, 5, 5, 8]);
  const isLarge = seed % LARGE_SEED === 0;
  return tryAgents(seed, {
    hosts: isLarge ? MAX_HOSTS : hosts,
    workloads: [(stage) => new CatchUpWorkload(stage)],
    faults: [
      'partition',
      'crash',
      'power loss',
      'graceful stop',
      'reeve restart',
      'stall',
      'wall clock step',
    ],
    faultPeriodMs: isLarge ? 60_000 : 240_000,
    faultLengthsMs: [1_000, 8_000, 30_000, 60_000],
    maxGapsMs: [500, 15_000, 30_000],
    ...options,
  });
}
