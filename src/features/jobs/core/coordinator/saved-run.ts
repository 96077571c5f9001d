import {
  isFailure,
  type JobPlan,
  MAX_FAILED_NAMES,
  type RunState,
  type RunStatus,
  type RunSummary,
  type TargetRecord,
  type TargetState,
} from '../../../../api/jobs.ts';
import { sha256Hex } from '../../../../wire/digest.ts';
import type { Run, SavedRun } from '../messages.ts';

export type { SavedRun };

/** Returns the initial state of a run that this member coordinates. */
export function newRun(
  plan: JobPlan,
  self: string,
  witnesses: readonly string[],
  startedAt: string,
): SavedRun {
  return {
    run: { plan, startedAt, witnesses },
    term: { epoch: 1, coordinator: self },
    state: 'running',
    version: 1,
    targets: plan.request.targets.map((node) => ({ node, state: 'waiting' })),
    notes: [],
  };
}

/** True if every target has succeeded. With `catch_up`, a target that went away before its turn repeats the run later. */
export function isSuccess({ run, cancel }: SavedRun, states: readonly TargetState[]): boolean {
  const excusesAbsent =
    run.plan.catchUp?.coversAll === true && cancel === undefined && states.includes('succeeded');
  return states.every((state) => state === 'succeeded' || (excusesAbsent && state === 'unreachable'));
}

export function endedRun(
  saved: SavedRun,
  state: RunState,
  reason: string | undefined,
  endedAt: string,
): SavedRun {
  return {
    ...saved,
    state,
    ...(state !== 'succeeded' && reason && { reason }),
    endedAt,
    version: saved.version + 1,
  };
}

export function summaryOf({ run, term, state, reason, endedAt, targets, replacedBy }: SavedRun): RunSummary {
  const counts: Record<string, number> = {};
  for (const target of targets) counts[target.state] = (counts[target.state] ?? 0) + 1;
  const failed = targets.filter((target) => isFailure(target.state)).slice(0, MAX_FAILED_NAMES);
  return {
    id: run.plan.request.id,
    job: run.plan.request.job,
    state,
    ...(reason !== undefined && { reason }),
    by: run.plan.by,
    coordinator: term.coordinator,
    startedAt: run.startedAt,
    ...(endedAt !== undefined && { endedAt }),
    total: targets.length,
    counts,
    ...(failed.length > 0 && { failedOn: failed.map(({ node }) => node) }),
    ...(replacedBy && { replacedBy }),
  };
}

export function statusOf(saved: SavedRun): RunStatus {
  const { run, version, targets, notes, isCurrent, isUnsaved, isSuperseded } = saved;
  const { plan, omitted } = run;
  return {
    ...summaryOf(saved),
    plan,
    version,
    targets,
    notes,
    ...(omitted && { omitted }),
    ...(isCurrent && { isCurrent }),
    ...(isUnsaved && { isUnsaved }),
    ...(isSuperseded && { isSuperseded }),
  };
}

export const isInputOf = (run: Run, input: Uint8Array): boolean =>
  sha256Hex(input) === run.plan.request.inputDigest;

/** True for the states in which the job has certainly not run on the target. */
export const isUntouched = (state: TargetState): boolean =>
  state === 'waiting' || state === 'refused' || state === 'unreachable' || state === 'not-started';

/** Long enough for the refusal of a drain, which contains a command. */
const MAX_TEXT_CHARS = 800;

/**
 * Sanitizes a record from another member. The node name is replaced with the sender's name, and long strings are
 * truncated.
 */
export function recordFrom(node: string, record: TargetRecord): TargetRecord {
  const limited = { ...record, node };
  for (const key of ['reason', 'signer', 'outputDigest'] as const) {
    const text = record[key];
    if (text !== undefined && text.length > MAX_TEXT_CHARS)
      limited[key] = `${text.slice(0, MAX_TEXT_CHARS)}…`;
  }
  return limited;
}
