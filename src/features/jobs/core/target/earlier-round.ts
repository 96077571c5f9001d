// The results `refused` and `not-started` promise that the job has not run on the host. A target therefore cannot
// report those results after the job has failed in an earlier round. If a later round does not start the job, the
// target keeps reporting the earlier failure.

import { isFailure, type TargetRecord } from '../../../../api/jobs.ts';
import type { Attempt, StoredRun } from './run-records.ts';

/** Returns the failure that a new round must remember. */
export function lastFailure(attempt: Attempt | undefined): Attempt['earlier'] {
  if (attempt === undefined || !isFailure(attempt.record.state)) return attempt?.earlier;
  const { record, output } = attempt;
  return { record, ...(output !== undefined && { output }) };
}

/**
 * Returns the failure that is still the run's result, or undefined if the latest round has started the job or may still
 * start it.
 */
export function unrepeatedFailure({ attempt, refusal }: StoredRun): Attempt['earlier'] {
  const latest = refusal ?? attempt?.record;
  if (latest?.state !== 'refused' && latest?.state !== 'not-started') return undefined;
  const failure = lastFailure(attempt);
  if (failure === undefined) return undefined;
  return { ...failure, record: notRepeated(failure.record, latest) };
}

/** Why a round has not started the job. */
export type Skip = Pick<TargetRecord, 'state' | 'reason' | 'cause'>;

export function notRepeated(failure: TargetRecord, { state, reason, cause }: Skip): TargetRecord {
  const { cause: _cause, ...record } = failure;
  return { ...record, reason: `the job was not repeated: ${reason ?? state}`, ...(cause && { cause }) };
}
