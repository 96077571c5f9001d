import type { HealthProblem } from '../../../api/health.ts';
import type { Difference } from '../core/catch-up/follower.ts';

type Missed = Extract<Difference, { readonly kind: 'missed' }>;

/** Describes a host that differs from a job's current run. The text omits the arguments, because unprivileged users read it. */
export function catchUpProblem(job: string, difference: Difference): HealthProblem {
  const common = { what: 'job', severity: 'warning' } as const;
  if (difference.kind === 'other-arguments') {
    return {
      ...common,
      text: `this host has run job '${job}' with arguments that new and returning hosts do not get, because that run has not covered all hosts`,
      next: `unless the run is still active, deploy or roll back on all hosts with 'reeve job run ${job} …'`,
    };
  }
  const { id, lastId } = difference;
  return {
    ...common,
    text: `this host has not completed run ${id} of job '${job}': ${progressText(difference)}`,
    next: lastId ? `'reeve job status ${lastId}' shows its last attempt` : "'reeve job list' shows the runs",
  };
}

function progressText({ obstacle, failures = 0 }: Missed): string {
  if (obstacle?.code === 'ERR_JOB_BUSY') return 'it waits for its turn';
  if (obstacle !== undefined) return obstacle.message;
  return failures === 0 ? 'it is catching up' : 'its attempt has failed, and it keeps trying';
}
