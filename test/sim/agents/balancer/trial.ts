import type { TrialOptions } from '../trial.ts';
import { BalancerWorkload } from './workload.ts';

/** The balancer's workload alone. The faults continue for longer than the guards' windows. */
export const BALANCER_TRIAL: TrialOptions = {
  hosts: 2,
  workloads: [(stage) => new BalancerWorkload(stage)],
  faultPeriodMs: 50_000,
  maxGapsMs: [20, 2_000, 10_000, 30_000],
};
