import type { JobPlan, JobRequest, TargetState } from '../../../../api/jobs.ts';
import { latestRuns } from './run-order.ts';
import type { RunTable } from './run-table.ts';

/** The runs of one job that this host has executed. */
export interface JobHistory {
  /** The latest run whose script has run, may have run, or is about to. An evicted run has only its ID and state. */
  readonly last?: {
    readonly id: string;
    readonly state: TargetState;
    readonly plan?: JobPlan | undefined;
    readonly excusedChecks?: readonly string[] | undefined;
  };
  /** The stored runs that have succeeded as a whole, oldest first. */
  readonly succeeded: readonly JobRequest[];
}

export function jobHistory(table: RunTable, job: string): JobHistory {
  const succeeded = table
    .all()
    .filter(({ summary, attempt }) => summary?.job === job && summary.state === 'succeeded' && attempt)
    .sort((a, b) => (a.attempt?.position?.sequence ?? 0) - (b.attempt?.position?.sequence ?? 0))
    .flatMap(({ run }) => run?.plan.request ?? []);
  const id = latestRuns(table.memory, job)[0]?.id;
  if (id === undefined) return { succeeded };
  const { run, attempt } = table.get(id) ?? {};
  const state = (attempt ?? table.pastState(id))?.record?.state ?? 'unknown';
  return { succeeded, last: { id, state, plan: run?.plan, excusedChecks: attempt?.baseline?.excusedChecks } };
}
