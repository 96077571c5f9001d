import { seededRandom } from '../../../../src/base/random.ts';
import { DutyWorkload } from '../duties/workload.ts';
import { pick, type StageOptions } from '../stage.ts';
import { type Trial, type TrialOptions, tryAgents } from '../trial.ts';
import { scenarioOf } from './focus.ts';
import { jobWorkload } from './workload.ts';

/** Only the run of `patchFleet`, without earlier faults. */
export const PATCHING_TRIAL: TrialOptions = {
  workloads: [(stage) => new DutyWorkload(stage), jobWorkload],
  faultPeriodMs: 0,
  isNetworkIdeal: true,
};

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
