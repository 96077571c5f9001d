import type { JobPlan, RunStatus } from '../../../../../src/api/jobs.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import { defaultRollout } from '../../../../../src/cli/commands/job/rollout.ts';
import { loadCoordinator } from '../../../../../src/features/jobs/coordinator/feature.ts';
import { EMPTY_INPUT_DIGEST } from '../../../../../src/features/jobs/core/target/admission.ts';
import type { Host } from '../../host.ts';

// Loading a module takes real time, which must not pass during a simulation.
await loadCoordinator();

const DRAIN_TIMEOUT_MS: Millis = 20_000;

export interface RunOptions {
  readonly nodes?: readonly string[];
  readonly minHealthy?: number;
}

/** Does what `reeve job run` does. A large cluster gets a batch, so that its runs end during the faults. */
export async function startRun(
  host: Host,
  job: string,
  release: string,
  { nodes = [], ...limits }: RunOptions = {},
): Promise<RunStatus> {
  const selection = await host.call('job-targets', { job, nodes, tags: [], services: [] });
  const { id, now, targets, catchUp } = selection;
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
      ...limits,
    },
    by: 'operator',
    ...(catchUp && { catchUp }),
  };
  const status = await host.call('job-start', { plan: JSON.stringify(plan), input: '' });
  host.note?.(`run ${id} installs ${release} with order ${status.plan.catchUp?.order} on ${names}`);
  return status;
}
