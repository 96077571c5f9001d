// Moves the marks of handlers that a reload has edited or removed.

import { markOf, recordRun } from './marks.ts';
import { lastDeparture } from './reconcile.ts';
import type { LedgerState, Row, Subscriber } from './types.ts';

/** @param keys the new key of each edited handler, by its old key */
export function rekey({ rows, notices }: LedgerState, keys: ReadonlyMap<string, string>): void {
  const renamed = (key: string): string => keys.get(key) ?? key;
  for (const notice of notices) notice.key = renamed(notice.key);
  for (const { marks } of rows) {
    const before = [...marks];
    marks.clear();
    for (const [key, mark] of before)
      marks.set(renamed(key), { ...mark, runs: mark.runs.map((run) => ({ ...run, key: renamed(run.key) })) });
  }
}

/** Passes the departures that removed handlers still lacked to the added handlers, which may be their edited or renamed forms. */
export function inherit(
  row: Row,
  current: ReadonlyMap<string, Subscriber>,
  added: readonly Subscriber[],
): void {
  const { id, member, marks } = row;
  const removed = [...marks].filter(([key]) => !current.has(key));
  const told = removed.map(([key, mark]) =>
    mark.failure === undefined ? lastDeparture(mark, key) : undefined,
  );
  const isOwed = told.includes(undefined);
  const mayGetMoreDepartures = !row.isReaped && told.includes('member-failed');
  if (!isOwed && !mayGetMoreDepartures) return;
  for (const { key } of added.filter(({ selects }) => selects(member))) {
    const mark = markOf(row, key);
    const type = row.state === 'left' ? 'member-leave' : 'member-failed';
    if (!isOwed) recordRun(mark, { id, key, type, member }, true);
  }
}
