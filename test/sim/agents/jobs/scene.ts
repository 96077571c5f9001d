import type { Millis } from '../../../../src/base/machine.ts';
import type { Stage } from '../stage.ts';
import type { Balancer } from './balancer.ts';
import type { Focus } from './focus.ts';
import type { JobHost } from './job-host.ts';
import type { Monitor } from './monitor.ts';

/** The jobs that the simulated hosts declare. */
export const JOBS: Readonly<Record<string, { readonly drain: boolean; readonly reboot: boolean }>> = {
  plain: { drain: false, reboot: false },
  deploy: { drain: true, reboot: false },
  reboot: { drain: false, reboot: true },
  'drain-and-reboot': { drain: true, reboot: true },
};

/** The situations that the simulation must produce, because its invariants would otherwise hold trivially. */
export const SITUATIONS = [
  'result: succeeded',
  'result: failed',
  'result: timed-out',
  'result: refused',
  'result: unreachable',
  'result: unknown',
  'result: not-started',
  'full window of several hosts',
  'run stopped by its failure budget',
  'drain that leaves exactly min-healthy',
  'drain that fails',
  'drain that a balancer confirms',
  "drain during an operator's maintenance",
  'failed host that stays drained',
  'successful reboot',
  'job repeated in a later round',
  'script that survives its agent',
  'coordinator restored from disk',
  'run resumed on another member',
  'resume refused without witnesses',
  'forced resume',
  'two coordinators of one run',
  'cancel without the coordinator',
  'cancel that is not on disk',
  'two runs at once',
  'run refused because of an active run',
  'host that refuses an earlier run',
  'later run overwritten on request',
  'run stopped by a later run',
  'run that continues when its coordinator returns',
] as const;
export type Situation = (typeof SITUATIONS)[number];

export interface Scene {
  readonly stage: Stage;
  readonly focus: Focus;
  readonly hosts: JobHost[];
  readonly monitor: Monitor;
  readonly balancer: Balancer;
  /** The probability that a script fails, hangs or breaks its service. */
  scriptFailureRate: number;
  /** The longest time that a script takes, unless the script hangs. */
  maxScriptMs: Millis;
  /** The number of an operator's commands that are waiting for a reply. */
  pendingCommands: number;
  /** Called with each step that a host takes, so that a fault can strike between two particular steps. */
  onStep: ((host: JobHost, isStart: boolean) => void) | undefined;
}
