import type { Millis } from '../../../base/machine.ts';
import { missedRemoval } from './absence.ts';
import { isReported } from './marks.ts';
import { catchUpEvents, lacksExit } from './reconcile.ts';
import { takesJoinsAndLeaves } from './roles.ts';
import {
  type ClusterView,
  isRemoval,
  type LedgerState,
  type Mark,
  type Outstanding,
  type Row,
  type Subscriber,
} from './types.ts';

export const LATE_MS: Millis = 60_000;

export const NOTHING_OUTSTANDING: Outstanding = { failed: [], unconfirmed: [], stranded: [], late: [] };

/** Finds the members for which a handler's list may be wrong. */
export function outstandingOf(
  now: Millis,
  { rows, notices }: LedgerState,
  view: ClusterView,
  subscriber: Subscriber,
  keepsList: boolean,
): Outstanding {
  const { key, types } = subscriber;
  const names = (matches: (mark: Mark, row: Row) => boolean): string[] =>
    rows
      .filter((row) => {
        const mark = row.marks.get(key);
        return mark !== undefined && matches(mark, row);
      })
      .map(({ member }) => member.name);
  const awaitsRemoval = (mark: Mark, row: Row): boolean => {
    if (row.state !== 'unconfirmed' || view.liveMember(row.member.name) !== undefined) return false;
    const state = missedRemoval(row, view) === 'member-leave' ? 'left' : 'failed';
    return catchUpEvents({ ...row, state }, mark, subscriber).length > 0;
  };
  const canStrand =
    keepsList && types.has('member-join') && !types.has('member-update') && !takesJoinsAndLeaves(types);
  const pending = new Set(notices.filter(({ type }) => isRemoval(type)).map(({ member }) => member.name));
  const isStranded = (mark: Mark, { state, member }: Row): boolean =>
    state === 'live' && !mark.isSelected && !pending.has(member.name) && lacksExit(mark, subscriber);
  const late = notices.filter((notice) => notice.key === key && now - notice.at >= LATE_MS);
  // Any leave script may prune a list, so it counts too, except on a standalone host, where the wait would never end.
  const reportsUnconfirmed = keepsList || (types.has('member-leave') && !view.isStandalone());
  return {
    failed: names(({ failure }) => isReported(failure)),
    unconfirmed: reportsUnconfirmed ? names(awaitsRemoval) : [],
    stranded: canStrand ? names(isStranded) : [],
    late: [...new Set(late.map(({ member }) => member.name))],
  };
}
