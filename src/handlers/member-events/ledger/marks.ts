// Updates the marks, which record the events that a handler was sent and their results. Nothing here sends an event.

import type { Millis } from '../../../base/machine.ts';
import type { MemberEventType } from '../../../events/event.ts';
import {
  isPresence,
  isRemoval,
  type Mark,
  type Notice,
  type Row,
  type Run,
  type Subscriber,
} from './types.ts';

/** How long a failure is reported if it leaves no list wrong. */
export const MAX_FAILURE_AGE_MS: Millis = 24 * 3_600_000;
/** How long a script's edit may be lost in a power cut. Linux writes dirty pages back after about 30 s. */
export const UNSYNCED_MS: Millis = 60_000;

export function markOf({ marks }: Row, key: string): Mark {
  return marks.getOrInsert(key, { isSelected: false, since: 0, runs: [] });
}

/** Notes whether the handler should list the member. Returns true if the member has entered its selection. */
export function select(row: Row, { key, selects }: Subscriber, lastId: number): boolean {
  const isSelected = row.state === 'live' && selects(row.member);
  if (isSelected === (row.marks.get(key)?.isSelected ?? false)) return false;
  const mark = markOf(row, key);
  const fresh = { runs: [], failure: mark.failure };
  row.marks.set(key, { ...(isSelected ? fresh : mark), isSelected, since: lastId });
  return isSelected;
}

export function recordRun(mark: Mark, { id, key, type, member }: Omit<Run, 'isOk'>, isOk: boolean): void {
  const before = mark.runs.find((run) => run.key === key && run.type === type);
  // Keep the higher id, so that an older run that finishes late does not cause the newer event to be sent again.
  const run = { id: Math.max(id, before?.id ?? 0), key, type, member, isOk };
  mark.runs = [...mark.runs.filter((other) => other !== before), run];
}

export function forgetJoin(mark: Mark): void {
  if (mark.isSelected) mark.runs = mark.runs.filter(({ type }) => type !== 'member-join');
}

type UnexpiredFailure = NonNullable<Mark['failure']> & { readonly isExpired?: false };

export function isReported(failure: Mark['failure']): failure is UnexpiredFailure {
  return failure !== undefined && !failure.isExpired;
}

/** Records a failed run as the mark's failure, unless another result takes precedence. Call this function before `recordRun`. */
export function recordFailure(
  now: Millis,
  mark: Mark,
  { id, key, type }: Pick<Notice, 'id' | 'key' | 'type'>,
): void {
  const { failure, runs, failingSince = now } = mark;
  // Ignore the failure if a later event has succeeded, because a persistent handler may finish its events out of order.
  const isLaterSuccess = (run: Run): boolean => run.key === key && run.isOk && run.id > id;
  if (runs.some((run) => isLaterSuccess(run) && supersedes(run.type, type))) return;
  const keepsOldFailure = isReported(failure) && (failure.id > id || !supersedes(type, failure.type));
  if (keepsOldFailure) return;
  mark.failure = { id, type, at: isPresence(type) ? now : failingSince };
}

/** Clears an earlier failure that this success repairs: the handler's own, or the opposite of a partner's join or removal. */
export function recordSuccess(mark: Mark, { id, type }: Notice, isOwn: boolean): void {
  const { failure } = mark;
  if (failure !== undefined && failure.id < id) {
    const isOpposite = isPresence(failure.type) ? isRemoval(type) : type === 'member-join';
    if (isOwn ? supersedes(type, failure.type) : isOpposite) mark.failure = undefined;
  }
}

/** True if the result of the later event replaces that of the earlier one. */
function supersedes(later: MemberEventType, earlier: MemberEventType): boolean {
  // Scripts often ignore reaps and updates, so a reap replaces only a reap, and an update does not replace a join.
  if (later === 'member-reap') return earlier === later;
  return later !== 'member-update' || earlier !== 'member-join';
}

/** Returns the mark's next deadline: when its failure expires, or when `unsyncedUntil` or `keptUntil` passes. */
export function deadlineOf({ failure, unsyncedUntil, keptUntil }: Mark, mayExpire: boolean): Millis {
  const expiry =
    mayExpire && isReported(failure) ? failure.at + MAX_FAILURE_AGE_MS : Number.POSITIVE_INFINITY;
  return Math.min(expiry, unsyncedUntil ?? expiry, keptUntil ?? expiry);
}

/** Applies the deadlines that have passed. Returns true if a failure has expired. */
export function expire(now: Millis, mark: Mark, mayExpire: boolean): boolean {
  if (now >= (mark.unsyncedUntil ?? now)) mark.unsyncedUntil = undefined;
  if (now >= (mark.keptUntil ?? now)) mark.keptUntil = undefined;
  if (!isReported(mark.failure) || now < deadlineOf(mark, mayExpire)) return false;
  mark.failure = { ...mark.failure, isExpired: true };
  return true;
}
