import type { JobPlan } from '../../../../../../src/api/jobs.ts';

export const idOf = (number: number): string => `20270101-000000-${String(number).padStart(6, '0')}`;

/** Returns the plan of a run of the job `deploy`, whose ID derives from its order. */
export function planOf(
  release: string,
  catchUp: NonNullable<JobPlan['catchUp']>,
  targets = ['web1'],
): JobPlan {
  const request = { id: idOf(catchUp.order), job: 'deploy', args: [release], inputDigest: '', targets };
  return {
    request: { ...request, round: 1, expires: '2027-01-01T00:00:00.000Z' },
    rollout: { batch: 1, maxFailures: 0, drainTimeoutMs: 1_000 },
    by: 'root',
    catchUp,
  };
}
