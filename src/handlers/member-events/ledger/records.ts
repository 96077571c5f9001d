// Converts between the ledger's rows and the records in the state directory.

import type { Millis } from '../../../base/machine.ts';
import type { MemberEventType } from '../../../events/event.ts';
import { markOf, recordRun, UNSYNCED_MS } from './marks.ts';
import { lastDeparture } from './reconcile.ts';
import type { HandlerRoles } from './roles.ts';
import { isPresence, type LedgerRecord, type LedgerState, type Notice, type Row } from './types.ts';

export function recordOf(
  row: Row,
  roles: HandlerRoles,
  pending: readonly Notice[],
  isStopped: boolean,
): LedgerRecord {
  const handlers: string[] = [];
  const unsynced: string[] = [];
  const told: Record<string, MemberEventType> = {};
  const failingSince: Record<string, Millis> = {};
  for (const [key, mark] of row.marks) {
    const { isSelected, failure } = mark;
    const subscriber = roles.subscribers.get(key);
    const type = isSelected || failure !== undefined ? undefined : lastDeparture(mark, key);
    const isFinished = type && subscriber && !pending.some((notice) => roles.affects(notice, subscriber));
    if (isFinished) {
      told[key] = type;
      if (mark.unsyncedUntil !== undefined && roles.keepsList(subscriber)) unsynced.push(key);
      continue;
    }
    handlers.push(key);
    const since = failure === undefined || isPresence(failure.type) ? mark.failingSince : failure.at;
    if (since !== undefined && !isSelected) failingSince[key] = since;
  }
  return {
    id: row.id,
    member: row.member,
    handlers,
    ...(Object.keys(told).length > 0 && { told }),
    ...(unsynced.length > 0 && { unsynced, ...(isStopped && { isStopped }) }),
    ...(Object.keys(failingSince).length > 0 && { failingSince }),
    ...(row.hasFailed && { hasFailed: true }),
  };
}

/** Unless the agent had stopped cleanly, treats the removals that may not have reached the disk as not done. */
export function afterReboot({ told = {}, unsynced = [], ...record }: LedgerRecord): LedgerRecord {
  if (record.isStopped) return { ...record, told };
  const kept = Object.entries(told).filter(([key]) => !unsynced.includes(key));
  return { ...record, handlers: [...record.handlers, ...unsynced], told: Object.fromEntries(kept) };
}

/** Builds the ledger's state from the saved records. Every saved member starts as unconfirmed and unseen. */
export function stateAtStart(now: Millis, records: readonly LedgerRecord[]): LedgerState {
  return {
    lastId: records.reduce((last, { id }) => Math.max(last, id), 0),
    rows: records.map((record) => rowOf(now, record)).filter(({ marks }) => marks.size > 0),
    notices: [],
  };
}

export function newRow({ id, member }: Pick<Row, 'id' | 'member'>): Row {
  return {
    id,
    member,
    state: 'unconfirmed',
    isReaped: false,
    hasFailed: false,
    isUnseen: false,
    marks: new Map(),
  };
}

function rowOf(now: Millis, record: LedgerRecord): Row {
  const { id, member, handlers, told = {}, unsynced = [], failingSince = {}, hasFailed = false } = record;
  const row = { ...newRow(record), hasFailed, isUnseen: true };
  for (const key of handlers) markOf(row, key).failingSince = failingSince[key];
  // Record a leave before a saved reap, so that the handler is never sent a leave after the reap.
  for (const [key, last] of Object.entries(told))
    for (const type of last === 'member-reap' ? (['member-leave', last] as const) : [last])
      recordRun(markOf(row, key), { id, key, type, member }, true);
  for (const key of unsynced) markOf(row, key).unsyncedUntil = now + UNSYNCED_MS;
  return row;
}
