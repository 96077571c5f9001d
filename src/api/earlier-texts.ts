// Converts to codes what agents of 3.0.0, and the runs that earlier releases have stored, say only in words.
// These phrases are what those releases wrote, so they never follow a change of today's messages.

import { warningLine } from '../base/message.ts';
import type { HealthProblem, HealthRecord } from './health.ts';
import { isResult, type RunStatus, type TargetRecord } from './jobs.ts';

/** Adds the codes that a status lacks if it comes from an earlier release. */
export function withRunCodes(status: RunStatus): RunStatus {
  return {
    ...status,
    ...(isSupersededReason(status.reason) && { isSuperseded: true }),
    targets: status.targets.map(withRefusalCause),
  };
}

/** Classifies the reason of a run of 3.0.0, or of a summary that a member has stored. */
export function isSupersededReason(reason: string | undefined): boolean {
  return reason?.includes('has executed the later run') === true;
}

/** A run that a release up to 0.3.0 has stored has no `cause`. */
function withRefusalCause(target: TargetRecord): TargetRecord {
  const { state, cause, reason = '' } = target;
  const isLaterRun = cause === undefined && isResult(state) && reason.includes('job resume -overwrite');
  return isLaterRun ? { ...target, cause: 'later-run' } : target;
}

/** Finds the note that a coordinator of 3.0.0 adds while it cannot save a run. */
export function saveNoteIn(notes: readonly string[]): string | undefined {
  return notes.find((note) => note.startsWith(warningLine('The state of this run is not on disk yet')));
}

/** Finds the problem of an agent of 3.0.0 that gossips without a key, and would refuse its cluster after a restart. */
export function missingPlainFile({ version, problems }: HealthRecord): HealthProblem | undefined {
  if (version !== '3.0.0') return undefined;
  return problems.find(({ text }) => text.includes('/etc/reeve/plain is missing'));
}
