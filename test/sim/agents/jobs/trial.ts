import { seededRandom } from '../../../../src/base/random.ts';
import { pick, type StageOptions } from '../stage.ts';
import { type Trial, tryAgents } from '../trial.ts';
import { scenarioOf } from './focus.ts';
import { jobWorkload } from './workload.ts';

/** Runs the job workload alone, with longer jobs and longer faults than the simulation of all features can afford. */
export function tryJobs(seed: number, options: StageOptions = {}): Promise<Trial> {
  const scenario = scenarioOf(seed);
  const hosts = pick(seededRandom(seed, 'job hosts'), scenario.hosts);
  return tryAgents(seed, {
    ...scenario.trial,
    hosts,
    workloads: [(stage) => jobWorkload(stage, scenario)],
    ...options,
  });
}
