import type { JobPlan, Rollout, RunStatus } from '../../../../../src/api/jobs.ts';
import { CodedError, messageOf } from '../../../../../src/base/errors.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import { defaultRollout } from '../../../../../src/cli/commands/job/rollout.ts';
import { loadCoordinator } from '../../../../../src/features/jobs/coordinator/feature.ts';
import { EMPTY_INPUT_DIGEST } from '../../../../../src/features/jobs/core/target/admission.ts';
import type { Host } from '../../host.ts';

// Loading a module takes real time, which must not pass during a simulation.
await loadCoordinator();

const DRAIN_TIMEOUT_MS: Millis = 20_000;

const WATCH_TIME_MS: Millis = 2_000;

export interface RunOptions extends Partial<Rollout> {
  readonly nodes?: readonly string[];
  readonly tags?: readonly string[];
  /** Also asks the targets and the balancers before the start. */
  readonly inspect?: boolean;
}

/** Resolves to undefined if the agent is down or refuses the command. */
export async function operatorCommand<T>(host: Host, perform: () => Promise<T>): Promise<T | undefined> {
  if (!host.isAwake) return undefined;
  try {
    return await perform();
  } catch (error) {
    host.note?.(`the command fails: ${messageOf(error)}`);
    if (!(error instanceof CodedError) && host.agent !== undefined) throw error;
    return undefined;
  }
}

/** Does what `reeve job run` does. A large cluster gets a batch, so that its runs end during the faults. */
export async function startRun(
  host: Host,
  job: string,
  release: string,
  { nodes = [], tags = [], inspect = false, ...limits }: RunOptions = {},
): Promise<RunStatus> {
  const selection = await host.call('job-targets', { job, nodes, tags, services: [], inspect });
  const { id, now, targets, catchUp, selectors } = selection;
  const names = targets.map(({ node }) => node);
  const plan: JobPlan = {
    request: {
      id,
      job,
      args: [release],
      inputDigest: EMPTY_INPUT_DIGEST,
      targets: names,
      round: 1,
      expires: now,
    },
    rollout: {
      ...defaultRollout(selection),
      batch: Math.ceil(names.length / 4),
      drainTimeoutMs: DRAIN_TIMEOUT_MS,
      watchTimeMs: WATCH_TIME_MS,
      ...limits,
    },
    by: 'operator',
    ...(catchUp && { catchUp }),
    ...(selectors && { selectors }),
  };
  const status = await host.call('job-start', { plan: JSON.stringify(plan), input: '' });
  host.note?.(`run ${id} installs ${release} with order ${status.plan.catchUp?.order} on ${names}`);
  return status;
}
