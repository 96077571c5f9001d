import type { Millis } from '../../../base/machine.ts';
import type { MemberEventType } from '../../../events/event.ts';
import { forgetJoin, markOf, recordFailure, recordRun, recordSuccess, UNSYNCED_MS } from './marks.ts';
import { isTrueOf } from './reconcile.ts';
import type { HandlerRoles } from './roles.ts';
import { isPresence, type Mark, type Notice, type Row, type Subscriber } from './types.ts';

/** What started a run: the ledger, a rerun of an earlier event, or an operator's test with an invented event. */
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
  const isValid = origin === 'ledger' || (runner !== undefined && isTrueOf(row, notice, runner));
  // A rerun or a test can clear a failure, but never causes one. If its event is not true of the member, a test is ignored, but a
  // rerun is recorded, so that a catch-up event corrects it.
  const isIgnoredIfManual = isValid ? !isOk : origin === 'test';
  if (origin !== 'ledger' && isIgnoredIfManual) return;
  for (const subscriber of roles.subscribers.values()) {
    const { key, selects } = subscriber;
    if (!roles.affects(notice, subscriber)) continue;
    const adds = isPresence(notice.type) && selects(notice.member);
    const mark = adds ? markOf(row, key) : row.marks.get(key);
    if (mark === undefined) continue;
    if (isValid && isOk) recordSuccess(mark, notice, subscriber === runner);
    else if (isValid && subscriber === runner) recordFailure(now, mark, notice);
    recordRun(mark, notice, isOk);
    if (!isPresence(notice.type)) mark.unsyncedUntil = now + UNSYNCED_MS;
  }
}

/** Forgets a handler's join and its failure, so that `handlers sync` repeats them. Returns the failed event if it still applies. */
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
  const isFinal = type === 'member-leave' || type === 'member-reap';
  // Do not repeat the leave or reap of a member that has returned. Keep the failure, as flap damping may never release the join.
  if (!isLive && hasReturned && isFinal) return [];
  mark.failure = undefined;
  mark.failingSince = undefined;
  mark.runs = mark.runs.filter((run) => run.isOk || run.key !== key);
  const getsJoin = mark.isSelected && types.has('member-join');
  const isTrue = isLive ? type === 'member-update' && !getsJoin : !isPresence(type);
  return isTrue && types.has(type) ? [type] : [];
}
