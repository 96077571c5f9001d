import { assert } from '../../../base/assert.ts';
import { catchUpEvents } from './reconcile.ts';
import type { LedgerRecord, LedgerState, Subscriber } from './types.ts';

/** Throws unless the ledger is consistent. The tests and the simulator call this after every `take`. */
export function assertInvariants(
  { lastId, rows, notices }: LedgerState,
  subscribers: ReadonlyMap<string, Subscriber>,
  records: readonly LedgerRecord[],
): void {
  const saved = new Map(records.map((record) => [record.id, record]));
  const pending = new Set(notices.map(({ key, member }) => `${key} ${member.name}`));
  assert(new Set(rows.map(({ id }) => id)).size === rows.length, 'each row has its own id');
  for (const { id, key, isWaiting } of notices) {
    assert(id <= lastId, 'no notice has an id that is still to be assigned');
    assert(
      !isWaiting || subscribers.get(key)?.isSerial === false,
      'a waiting notice has a subscriber that is not serial',
    );
  }
  for (const row of rows) {
    const { member, state, marks } = row;
    const check = (condition: boolean, rule: string): void => assert(condition, `${rule} (${member.name})`);
    const isLive = state === 'live';
    check(
      !isLive || !(row.isReaped || row.hasFailed || row.isUnseen),
      'a live member has no trace of a departure',
    );
    check(state !== 'failed' || row.hasFailed, 'a failure is remembered');
    check(row.isUnseen || row.realReapUntil === undefined, 'only an unseen member awaits a real reap');
    check(isLive || marks.size > 0, 'an absent member without marks has no row');
    check(
      [...marks.keys()].every((key) => subscribers.has(key)),
      'each mark has a subscriber',
    );
    for (const [key, subscriber] of subscribers) {
      const mark = marks.get(key);
      check(
        (mark?.isSelected ?? false) === (isLive && subscriber.selects(member)),
        'exactly the live members that match are selected',
      );
      if (mark === undefined) continue;
      const { runs, isSelected } = mark;
      const { handlers, told } = saved.get(row.id) ?? {};
      // Require both values of `hasReturned`, because the ledger may not learn of a return until the join is released.
      const isDue = [true, false].every(
        (hasReturned) => catchUpEvents(row, mark, subscriber, hasReturned).length > 0,
      );
      check(
        !isDue || pending.has(`${key} ${member.name}`),
        'a catch-up event is due only behind an unfinished notice',
      );
      check(
        new Set(runs.map((run) => `${run.key} ${run.type}`)).size === runs.length,
        'a mark has one run per subscriber and type',
      );
      check(
        handlers?.includes(key) || (!isSelected && told?.[key] !== undefined),
        'each mark is saved, and a selected one as listed',
      );
    }
  }
}
