import { MAX_JOB_TARGETS, type Rollout } from '../../../../src/api/jobs.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { TrialOptions } from '../trial.ts';
import type { CommandName } from './commands.ts';

/**
 * Restricts the random choices of a seed. Some guarantees are at risk only if several conditions coincide, which
 * unrestricted choices rarely achieve. A seed picks one value from each list.
 */
export interface Focus {
  readonly jobs: readonly string[];
  readonly maxRuns: number;
  /** Replaces the random options of each run. */
  readonly rollouts: readonly Partial<Rollout>[];
  /** The limit for a script, and for a reboot. */
  readonly timeoutMs: Millis;
  readonly drainTimeoutMs: Millis;
  readonly maxScriptMs: readonly Millis[];
  readonly scriptFailureRates: readonly number[];
  /** The probability that a connection is cut, which leaves its requests in doubt. */
  readonly streamCuts: readonly number[];
  /** The commands while a run is active. If absent, a seed chooses some of all commands. */
  readonly commands?: readonly CommandName[];
  /** True if nothing but planned restarts disturbs the only run, which must then succeed without a resume. */
  readonly isPlanned?: boolean;
  /** True if all members can always reach each other. */
  readonly isUndisturbed?: boolean;
}

/** Short jobs, for the simulation of all features together. */
export const COMBINED: Focus = {
  jobs: ['plain', 'plain', 'plain', 'deploy', 'deploy', 'deploy', 'deploy', 'reboot', 'drain-and-reboot'],
  maxRuns: 3,
  rollouts: [{}],
  timeoutMs: 10_000,
  drainTimeoutMs: 5_000,
  maxScriptMs: [500, 2_000, 6_000],
  scriptFailureRates: [0, 0.15, 0.3, 0.6],
  streamCuts: [0],
};

/** A focus for a simulation of jobs alone, with its cluster sizes and its faults. */
export interface Scenario extends Focus {
  readonly hosts: readonly number[];
  readonly trial: TrialOptions;
}

const ANYTHING: Scenario = {
  ...COMBINED,
  hosts: [2, 3, 4, 4, 5, 5, 6, 7],
  maxRuns: 4,
  streamCuts: [0, 0.05, 0.2],
  timeoutMs: 40_000,
  maxScriptMs: [1_000, 1_000, 6_000, 35_000],
  trial: {
    faultPeriodMs: 40_000,
    maxGapsMs: [100, 2_000, 4_000],
    faultLengthsMs: [100, 1_000, 3_000, 5_000, 15_000, 30_000, 80_000],
  },
};

/** Hosts become unreachable while they run long jobs, and no failure budget stops the run. */
const LOST_HOSTS: Scenario = {
  ...ANYTHING,
  hosts: [4, 6, 6],
  jobs: ['plain', 'deploy', 'deploy'],
  rollouts: [1, 1, 2].map((batch) => ({ maxFailures: MAX_JOB_TARGETS, minHealthy: 0, batch })),
  maxScriptMs: [35_000],
  scriptFailureRates: [0],
  commands: ['job resume', 'job resume on both sides of a partition', 'repeat a fault at a step of a job'],
  trial: {
    faultPeriodMs: 50_000,
    maxGapsMs: [100, 15_000],
    faultLengthsMs: [25_000, 40_000],
    faults: ['partition', 'graceful stop', 'power loss'],
  },
};

/** Scripts and drains fail often, and operators repeat and cancel the runs. */
const FAILURES: Scenario = {
  ...ANYTHING,
  hosts: [3, 4],
  jobs: ['deploy', 'deploy', 'plain'],
  rollouts: [0, 1].map((maxFailures) => ({ batch: 1, maxFailures, minHealthy: 0 })),
  maxScriptMs: [1_000, 3_000, 10_000],
  scriptFailureRates: [0.5],
  commands: [
    'job run',
    'job resume',
    'job cancel',
    'job cancel',
    'maintenance during a job',
    'held balancer',
    'end the maintenance of a job',
  ],
  trial: {
    faultPeriodMs: 40_000,
    maxGapsMs: [100, 4_000],
    faultLengthsMs: [500, 3_000, 8_000],
    faults: ['full disk', 'read-only disk', 'crash', 'reeve restart'],
  },
};

/** Agents crash while their scripts run, and operators soon start the same job again. */
const CRASHES: Scenario = {
  ...ANYTHING,
  hosts: [2, 3],
  jobs: ['plain', 'plain', 'reboot'],
  rollouts: [{ batch: 0, maxFailures: MAX_JOB_TARGETS }],
  maxScriptMs: [15_000],
  streamCuts: [0, 0.3],
  commands: ['job run', 'job resume', 'job status', 'repeat a fault at a step of a job'],
  trial: {
    faultPeriodMs: 30_000,
    maxGapsMs: [100, 3_000],
    faultLengthsMs: [100, 1_000],
    faults: ['crash', 'reset connections'],
  },
};

/** Operators cancel and repeat one run in quick succession, while connections are cut and coordinators crash. */
const RETRIES: Scenario = {
  ...ANYTHING,
  hosts: [3],
  jobs: ['deploy', 'deploy', 'plain'],
  maxRuns: 1,
  rollouts: [{ batch: 0, maxFailures: MAX_JOB_TARGETS, minHealthy: 0 }],
  maxScriptMs: [100],
  scriptFailureRates: [0.8],
  streamCuts: [0, 0.4],
  commands: ['job cancel', 'job cancel', 'job status', 'maintenance during a job'],
  trial: {
    faultPeriodMs: 30_000,
    maxGapsMs: [100, 1_500],
    faultLengthsMs: [100, 3_000],
    faults: ['crash', 'crash', 'full disk'],
    isNetworkIdeal: true,
  },
};

/** Two operators resume a cancelled run at the same time, on different sides of a partition. */
const SPLIT: Scenario = {
  ...LOST_HOSTS,
  jobs: ['plain'],
  maxRuns: 1,
  maxScriptMs: [4_000],
  streamCuts: [0],
  commands: ['job cancel', 'job cancel', 'job resume on both sides of a partition'],
  trial: {
    faultPeriodMs: 30_000,
    maxGapsMs: [4_000],
    faultLengthsMs: [3_000],
    faults: [],
    isNetworkIdeal: true,
  },
};

/** Operators start, cancel and resume many runs of one job, without any fault. */
const OVERLAPS: Scenario = {
  ...ANYTHING,
  hosts: [3, 4, 5],
  jobs: ['plain'],
  maxRuns: 6,
  maxScriptMs: [2_000],
  scriptFailureRates: [0, 0.3],
  streamCuts: [0],
  commands: [
    'job run',
    'two job runs at the same instant',
    'job cancel',
    'job resume',
    'job resume -overwrite',
    'job resume -force',
  ],
  isUndisturbed: true,
  trial: {
    faultPeriodMs: 20_000,
    maxGapsMs: [1_000],
    faultLengthsMs: [1_000],
    faults: [],
    isNetworkIdeal: true,
  },
};

/** Hosts lose their state directories in the middle of runs, and operators resume those runs. */
const LOST_STATE: Scenario = {
  ...ANYTHING,
  hosts: [3, 4, 5],
  jobs: ['plain'],
  maxRuns: 2,
  maxScriptMs: [3_000],
  commands: ['job resume', 'job cancel', 'repeat a fault at a step of a job'],
  trial: {
    faultPeriodMs: 25_000,
    maxGapsMs: [2_000],
    faultLengthsMs: [500, 3_000, 15_000],
    faults: ['lost state directory', 'crash'],
  },
};

/** The coordinator of a rolling run is away, and an operator runs the job again in the meantime. */
const ROLLBACKS: Scenario = {
  ...ANYTHING,
  hosts: [4, 5],
  jobs: ['plain', 'deploy'],
  maxRuns: 1,
  rollouts: [{ batch: 1, minHealthy: 0, maxFailures: MAX_JOB_TARGETS }],
  maxScriptMs: [3_000],
  scriptFailureRates: [0],
  streamCuts: [0],
  commands: ['rollback without the coordinator'],
  trial: {
    faultPeriodMs: 40_000,
    maxGapsMs: [2_000],
    faultLengthsMs: [1_000],
    faults: [],
    isNetworkIdeal: true,
  },
};

const PLANNED: Scenario = {
  ...ANYTHING,
  jobs: ['plain', 'deploy'],
  maxRuns: 1,
  rollouts: [{ minHealthy: 0 }],
  drainTimeoutMs: 60_000,
  maxScriptMs: [3_000],
  scriptFailureRates: [0],
  commands: ['job status'],
  streamCuts: [0],
  isPlanned: true,
  trial: { faultPeriodMs: 15_000, faultLengthsMs: [1_000], faults: ['reeve restart'], isNetworkIdeal: true },
};

const CYCLE = [
  PLANNED,
  ANYTHING,
  LOST_HOSTS,
  CRASHES,
  FAILURES,
  ANYTHING,
  LOST_HOSTS,
  SPLIT,
  FAILURES,
  RETRIES,
  OVERLAPS,
  LOST_STATE,
  ROLLBACKS,
];

export const scenarioOf = (seed: number): Scenario => CYCLE[seed % CYCLE.length] as Scenario;
