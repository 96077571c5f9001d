import type { Millis } from '../../../base/machine.ts';
import type { MemberEventType } from '../../../events/event.ts';
import { forgetJoin, markOf, recordFailure, recordRun, recordSuccess, UNSYNCED_MS } from './marks.ts';
import { isTrueOf } from './reconcile.ts';
import type { HandlerRoles } from './roles.ts';
import { isPresence, type Mark, type Notice, type Row, type Subscriber } from './types.ts';

/** Who has ordered a run: the ledger, or an operator who repeats an earlier event or makes one up. */
export type Origin = 'ledger' | 'rerun' | 'test';

export interface Result {
  readonly isOk: boolean;
  readonly origin: Origin;
}

/** Records a finished run in the marks of all lists that it may have changed, even if it has failed. */
export function recordResult(
  now: Millis,
  row: Row,
  roles: HandlerRoles,
  notice: Notice,
  { isOk, origin }: Result,
): void {
  const runner = roles.subscribers.get(notice.key);
  const counts = origin === 'ledger' || (runner !== undefined && isTrueOf(row, notice, runner));
  // A manual run can repair a failure, but causes none. Of the false events, only a rerun is corrected.
  if (origin !== 'ledger' && (counts ? !isOk : origin === 'test')) return;
  for (const subscriber of roles.subscribers.values()) {
    const { key, selects } = subscriber;
    if (!roles.affects(notice, subscriber)) continue;
    const adds = isPresence(notice.type) && selects(notice.member);
    const mark = adds ? markOf(row, key) : row.marks.get(key);
    if (mark === undefined) continue;
    if (counts && isOk) recordSuccess(mark, notice, subscriber === runner);
    else if (counts && subscriber === runner) recordFailure(now, mark, notice);
    recordRun(mark, notice, isOk);
    if (!isPresence(notice.type)) mark.unsyncedUntil = now + UNSYNCED_MS;
  }
}

/** Withdraws a handler's join and its failure for `handlers sync`. Returns the failed events that are still true. */
export function withdraw(
  row: Row,
  mark: Mark,
  { key, types }: Subscriber,
  hasReturned: boolean,
): MemberEventType[] {
  forgetJoin(mark);
  if (mark.failure === undefined) return [];
  const { type } = mark.failure;
  const isLive = row.state === 'live';
  // A member that has returned gets no leave. Its failure stays, because flap damping may never release its join.
  if (!isLive && hasReturned && (type === 'member-leave' || type === 'member-reap')) return [];
  mark.failure = undefined;
  mark.failingSince = undefined;
  mark.runs = mark.runs.filter((run) => run.isOk || run.key !== key);
  const getsJoin = mark.isSelected && types.has('member-join');
  const isTrue = isLive ? type === 'member-update' && !getsJoin : !isPresence(type);
  return isTrue && types.has(type) ? [type] : [];
}
