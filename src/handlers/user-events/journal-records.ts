// The format of `all-lost-events.jsonl`. Release 2.0.0 reads it after a rollback, and ignores `newest` and `gaps`.

import * as s from '../../api/schema.ts';
import type { UserEvent } from '../../events/event.ts';
import { payloadJson } from '../../events/json.ts';
import { eventOfJson } from '../input/event-json.ts';
import { addCount, type Counts, LOSS_CAUSES, type Loss, type Losses } from './lost.ts';

/** An entry without a cause is queued or running. An entry without `newest` is overtaken. */
const STATE_FIELDS = {
  id: s.count,
  at: s.number,
  cause: s.optional(s.oneOf(LOSS_CAUSES)),
  newest: s.optional(s.flag),
};
const COUNTS = s.optional(s.list(s.object({ name: s.text, count: s.count })));
const ENTRY = s.object({
  ...STATE_FIELDS,
  name: s.text,
  ltime: s.number,
  payload: s.optional(s.text),
  payload_base64: s.optional(s.text),
});
/** The changes for one handler. A record without a handler invalidates all earlier records. */
export const RECORD = s.object({
  id: s.count,
  handler: s.optional(s.text),
  added: s.optional(s.list(ENTRY)),
  changed: s.optional(s.list(s.object(STATE_FIELDS))),
  ended: s.optional(s.list(s.count)),
  /** Without this flag, release 2.0.0 discards the list of a handler with `skip_stale`. */
  skipsStale: s.optional(s.flag),
  /** The lost events beyond the limits. */
  unlisted: COUNTS,
  /** The unfinished events beyond the limits. */
  overflow: COUNTS,
  gaps: s.optional(s.list(s.object({ name: s.text, ltime: s.number, at: s.number }))),
});

export type JournalRecord = s.Infer<typeof RECORD>;
export type Entry = s.Infer<typeof ENTRY>;
export type EntryState = Pick<Entry, keyof typeof STATE_FIELDS>;
/** The fields that each of a handler's records repeats in full. */
export type Summary = Pick<JournalRecord, 'skipsStale' | 'unlisted' | 'overflow' | 'gaps'>;

export function countsJson(counts: Counts): { name: string; count: number }[] {
  return [...counts].map(([name, count]) => ({ name, count }));
}

export function entryJson({ name, ltime, payload }: UserEvent, state: EntryState): Entry {
  return { ...state, name, ltime, ...payloadJson(payload) };
}

/** Returns each handler's losses. After a restart, the unfinished events are not lost, because the queues were passed on. */
export function replay(records: readonly JournalRecord[], isRestarted: boolean): Map<string, Losses> {
  const handlers = new Map<string, { entries: Map<number, Entry>; summary: Summary }>();
  for (const record of records) {
    const { handler, added = [], changed = [], ended = [] } = record;
    if (handler === undefined) {
      handlers.clear();
      continue;
    }
    const entries = handlers.get(handler)?.entries ?? new Map<number, Entry>();
    for (const entry of added) entries.set(entry.id, entry);
    for (const state of changed) {
      const entry = entries.get(state.id);
      if (entry !== undefined) entries.set(state.id, { ...entry, ...state });
    }
    for (const id of ended) entries.delete(id);
    handlers.set(handler, { entries, summary: record });
  }
  return new Map(
    [...handlers].map(([handler, { entries, summary }]) => [
      handler,
      lossesOf([...entries.values()], summary, isRestarted),
    ]),
  );
}

function lossesOf(entries: readonly Entry[], summary: Summary, isRestarted: boolean): Losses {
  const { unlisted = [], overflow = [], gaps = [] } = summary;
  const counts: Counts = new Map();
  for (const { name, count } of isRestarted ? unlisted : [...unlisted, ...overflow])
    addCount(counts, name, count);
  const losses = entries.flatMap(({ cause, at, newest, ...json }): Loss[] => {
    const event = eventOfJson({ ...json, event: 'user' });
    if (event?.type !== 'user' || (cause === undefined && isRestarted)) return [];
    return [{ event, cause: cause ?? 'interrupted', at, isOvertaken: newest !== true }];
  });
  return { losses, unlisted: counts, gaps };
}
