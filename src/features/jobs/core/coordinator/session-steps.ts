// Decides what each reply of a target means. `TargetSession` sends the requests and applies the steps.

import { isFailure, isResult, type TargetRecord, type TargetState } from '../../../../api/jobs.ts';
import { isUnsupported } from '../../../../base/direct.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import { isUndelivered } from '../link.ts';
import { isBefore, isGuarded, type MemberState, type Run, type Term } from '../messages.ts';
import { notRepeated, type Skip } from '../target/earlier-round.ts';
import type { MemberView } from './parts.ts';
import { hasForgottenSuccess } from './resume.ts';
import { isUntouched, recordFrom } from './saved-run.ts';
import { lostAt, releasedAt } from './silence.ts';
import { forgottenRecord, hasSameStore, isReset } from './store-ids.ts';

const RETRY_MS = 1_000;
/** How long an undeliverable `job-start` is retried although the target is alive. Its agent may be restarting. */
const MAX_DELIVERY_MS = 5_000;
/** The coordinator gives up on a target after this many `job-start` requests that were possibly lost in transit. */
const MAX_LOST_STARTS = 3;
const STARTED_STATES: readonly TargetState[] = ['running', 'rebooting', 'checking', 'returning'];

/**
 * - `recovering`: the run has been taken over, and the target has not been asked for its state yet.
 * - `reserved`: the target has a slot in the `-batch` window, and waits until the ledger records the reservation.
 * - `in-doubt`: a `job-start` may have arrived or may still arrive. Only the target's reply to a request with a later
 *   term shows whether the job has started.
 * - `following`: the target has accepted the job, and has no result yet.
 */
type Phase = 'recovering' | 'waiting' | 'reserved' | 'starting' | 'in-doubt' | 'following' | 'done';

/** What the coordinator knows about one target. */
export interface Known {
  readonly phase: Phase;
  readonly record: TargetRecord;
  /** Set while the target may be running the job but does not answer. The target keeps its slot until this time. */
  readonly lostUntil?: Millis | undefined;
  /** A failure from an earlier round. That failure remains the target's result unless the job starts again. */
  readonly earlier?: TargetRecord | undefined;
  /** The term of the last `job-start`. If absent, only an earlier coordinator can have started the job. */
  readonly startTerm?: Term;
  readonly lostStarts: number;
  readonly revision: number;
  readonly reportedState: TargetState;
  /** The newest `job-report` that arrived before the reply to `job-start`. The report is applied together with that reply. */
  readonly overtaking?: MemberState | undefined;
  readonly failingSince?: Millis | undefined;
  readonly activeUntil?: Millis | undefined;
}

export interface Situation extends Known {
  readonly now: Millis;
  readonly run: Run;
  readonly member: MemberView | undefined;
  readonly isRetry: boolean;
  readonly isRestored: boolean;
  readonly isKilled: boolean;
  readonly pollIntervalMs: number;
}

/** The changes to `Known`, and their effects. A step with a `phase` is published, and clears `lostUntil` unless it sets it. */
export interface Step extends Partial<Known> {
  /** When to send the next request. */
  readonly next?: 'now' | 'poll' | Millis;
  readonly output?: string | undefined;
  /** Stops the whole run. */
  readonly stopReason?: string;
}

export const queued = (node: string): Step => ({ phase: 'waiting', record: { node, state: 'waiting' } });

export function skipped({ earlier, record: { node } }: Known, why: Skip): Step {
  const { state, reason } = why;
  if (earlier !== undefined) return { phase: 'done', record: notRepeated(earlier, why) };
  return { phase: 'done', record: { node, state, ...(reason !== undefined && { reason }) } };
}

export function afterStart(target: Situation, term: Term, reply: MemberState | CodedError): Step {
  const { run, record, lostStarts } = target;
  if (reply instanceof CodedError && isUndelivered(reply)) return undelivered(target, reply);
  if (reply instanceof CodedError || reply.record === undefined || isBefore(term, reply.term ?? term))
    return { phase: 'in-doubt', lostStarts: lostStarts + 1, reportedState: 'starting', next: 'now' };
  const stopsRun = isGuarded(run) && reply.record.cause === 'busy';
  const stopReason = `the run stopped because ${record.node} is busy: ${reply.record.reason}`;
  return { ...followed(target, reply), ...(stopsRun && { stopReason }) };
}

export function afterFence(target: Situation, reply: MemberState | CodedError): Step {
  if (reply instanceof CodedError) return unfenced(target, reply);
  if (reply.record === undefined || isUntouched(reply.record.state))
    return mayHaveForgotten(target, reply) ? forgotten(target) : idle(target, target.record);
  const record = recordFrom(target.record.node, reply.record);
  if (hasForgottenSuccess(record, target.record)) return idle(target, target.record);
  return mustRepeat(target, record) ? idle(target, record) : followed(target, reply);
}

/** @param revision the known revision when the poll was sent. A report may have overtaken the reply since. */
export function afterPoll(target: Situation, revision: number, reply: MemberState | CodedError): Step {
  if (target.phase !== 'following') return { next: 'now' };
  if (reply instanceof CodedError) return silent(target, reply);
  const isCurrent = revision === target.revision || reply.revision > target.revision;
  return isCurrent ? followed(target, reply) : { next: 'poll' };
}

export function afterReport(target: Situation, state: MemberState): Step {
  const { phase, revision, overtaking } = target;
  if (phase === 'following') return state.revision > revision && state.record ? followed(target, state) : {};
  return phase !== 'done' && state.revision >= (overtaking?.revision ?? 0) ? { overtaking: state } : {};
}

function undelivered(target: Situation, error: CodedError): Step {
  const { now, failingSince = now } = target;
  const isRefused = isUnsupported(error) || error.code === 'ERR_DIRECT_LIMIT';
  if (!isRefused && now - failingSince < MAX_DELIVERY_MS) return { next: now + RETRY_MS };
  return skipped(target, { state: isRefused ? 'refused' : 'unreachable', reason: error.message });
}

function unfenced(target: Situation, error: CodedError): Step {
  const { phase, record, member, lostUntil } = target;
  const isSettled = record.state === 'waiting' || (isResult(record.state) && !isDoubt(record));
  const cannotHaveStarted = (member?.isReeve === false || isUnsupported(error)) && !hasStarted(target);
  if (phase === 'recovering' && (isSettled || cannotHaveStarted)) return idle(target, record);
  return { lostUntil, ...silent(target, error), phase: 'in-doubt' };
}

/** The target is certainly not running the job. It keeps a result that is final in this round, or is queued again. */
function idle(target: Situation, record: TargetRecord): Step {
  const hasResult = (record.state === 'succeeded' || isFailure(record.state)) && !isDoubt(record);
  if (hasResult && !mustRepeat(target, record)) return { phase: 'done', record };
  const earlier = hasResult ? record : target.earlier;
  if (target.lostStarts < MAX_LOST_STARTS) return { ...queued(record.node), earlier };
  const reason = `${MAX_LOST_STARTS} requests to start the job were lost`;
  return { ...skipped({ ...target, earlier }, { state: 'unreachable', reason }), earlier };
}

/** The target has answered `job-start`, now or earlier, and has sent its state. */
function followed(target: Situation, reply: MemberState): Step {
  const { now, run, phase, overtaking } = target;
  const state = overtaking?.record && overtaking.revision > reply.revision ? overtaking : reply;
  const answered = { overtaking: undefined, failingSince: undefined };
  if (state.record === undefined || (phase === 'following' && isReset(run, target.record.node, state)))
    return { ...answered, ...forgotten(target) };
  const { revision, remainingMs, output } = state;
  const record = recordFrom(target.record.node, state.record);
  const activeUntil = remainingMs === undefined ? undefined : now + remainingMs;
  const step = { ...answered, revision, reportedState: record.state, activeUntil, output };
  if (isUntouched(record.state) && target.earlier) return { ...step, ...skipped(target, record) };
  if (isResult(record.state))
    return { ...step, phase: 'done', record, earlier: mustRepeat(target, record) ? record : undefined };
  const isNew = phase !== 'following' || revision !== target.revision || target.lostUntil !== undefined;
  return { ...step, ...(isNew && { phase: 'following', record }), next: 'poll' };
}

/** A request has failed, and the target may be running the job. */
function silent(target: Situation, error: CodedError): Step {
  const { now, phase, member, reportedState, activeUntil, isKilled, failingSince = now } = target;
  const silence = { since: failingSince, member, state: reportedState, activeUntil, isKilled };
  const next = now + Math.max(RETRY_MS, target.pollIntervalMs / 2);
  if (target.lostUntil === undefined && now < lostAt(silence)) return { next };
  const until = releasedAt(silence);
  const lostUntil = until <= now ? Number.NEGATIVE_INFINITY : until;
  if (lostUntil === target.lostUntil) return { next };
  // Without `round`, a later coordinator assumes that the job may still be running (see `isDoubt`).
  const { round: _round, cause: _cause, ...last } = target.record;
  const reason = `the member does not answer, so the job may have run or may still be running. ${error.message}`;
  return { phase, record: { ...last, state: 'unknown', reason }, lostUntil, next };
}

/** True if the job may have run on a target, although the target's state does not say so. */
function mayHaveForgotten(target: Situation, state: MemberState): boolean {
  const { run, record, isRestored, startTerm } = target;
  if (isReset(run, record.node, state)) return record.state !== 'waiting' || isRestored;
  if (state.record !== undefined) return false;
  const isUnproven = startTerm === undefined && hasSameStore(run, record.node, state) === undefined;
  return hasStarted(target) || record.startedAt !== undefined || (isUnproven && isFailure(record.state));
}

/** The target has lost its record of the run. Only `-retry-failed` may repeat the job there. */
function forgotten(target: Situation): Step {
  const mayRepeat = target.isRetry && target.startTerm === undefined && !target.isRestored;
  const record = forgottenRecord(target.record, target.run.plan.request.round, mayRepeat);
  return mayRepeat ? idle(target, record) : { phase: 'done', record };
}

const hasStarted = ({ reportedState }: Known): boolean => STARTED_STATES.includes(reportedState);

/** True if `unknown` stands for the target's silence. A result that the target itself has reported has a round. */
const isDoubt = ({ state, round }: TargetRecord): boolean => state === 'unknown' && round === undefined;

/** True if the record is a failure from an earlier round, so that the current round must run the job again. */
const mustRepeat = ({ run }: Situation, { state, round = 1 }: TargetRecord): boolean =>
  isFailure(state) && round < run.plan.request.round;
