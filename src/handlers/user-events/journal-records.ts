// The format of `all-lost-events.jsonl`. Release 3.0.0 reads it after a rollback, and ignores `shared` and `omitted`.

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
/** An entry whose event is that of an earlier entry in the file. */
const SHARED_ENTRY = s.object({ ...STATE_FIELDS, sameAs: s.count });
/** The changes for one handler. A record without a handler invalidates all earlier records. */
export const RECORD = s.object({
  id: s.count,
  handler: s.optional(s.text),
  added: s.optional(s.list(ENTRY)),
  shared: s.optional(s.list(SHARED_ENTRY)),
  /** The listed events for which a rewrite had no room. Unlike the counts below, later records do not replace these. */
  omitted: s.optional(s.object({ unlisted: COUNTS, overflow: COUNTS })),
  changed: s.optional(s.list(s.object(STATE_FIELDS))),
  ended: s.optional(s.list(s.count)),
  /** The lost events beyond the limits. */
  unlisted: COUNTS,
  /** The unfinished events beyond the limits. */
  overflow: COUNTS,
  gaps: s.optional(s.list(s.object({ name: s.text, ltime: s.number, at: s.number }))),
});

export type JournalRecord = s.Infer<typeof RECORD>;
export type Entry = s.Infer<typeof ENTRY>;
export type SharedEntry = s.Infer<typeof SHARED_ENTRY>;
export type EntryState = Pick<Entry, keyof typeof STATE_FIELDS>;
/** The fields that each of a handler's records repeats in full. */
export type Summary = Pick<JournalRecord, 'unlisted' | 'overflow' | 'gaps'>;

export function countsJson(counts: Counts): { name: string; count: number }[] {
  return [...counts].map(([name, count]) => ({ name, count }));
}

export function eventFields({ name, ltime, payload }: UserEvent): Omit<Entry, keyof EntryState> {
  return { name, ltime, ...payloadJson(payload) };
}

/** What the records so far say about one handler. */
interface Replayed {
  readonly entries: Map<number, EntryState & { readonly event: UserEvent | undefined }>;
  readonly omitted: JournalRecord['omitted'];
  summary: Summary;
}

/** Returns each handler's losses. After a restart, the unfinished events are not lost, because the queues were passed on. */
export function replay(records: readonly JournalRecord[], isRestarted: boolean): Map<string, Losses> {
  const handlers = new Map<string, Replayed>();
  const byId = new Map<number, UserEvent | undefined>();
  const eventOf = sharingDecoder();
  for (const record of records) {
    const { handler, added = [], shared = [], changed = [], ended = [], omitted } = record;
    if (handler === undefined) {
      handlers.clear();
      continue;
    }
    const replayed = handlers.getOrInsertComputed(handler, () => ({
      entries: new Map(),
      omitted,
      summary: {},
    }));
    const { entries } = replayed;
    replayed.summary = record;
    for (const entry of added) byId.set(entry.id, eventOf(entry));
    for (const entry of added) entries.set(entry.id, { ...entry, event: byId.get(entry.id) });
    for (const entry of shared) entries.set(entry.id, { ...entry, event: byId.get(entry.sameAs) });
    for (const state of changed) {
      const entry = entries.get(state.id);
      if (entry !== undefined) entries.set(state.id, { ...entry, ...state });
    }
    for (const id of ended) entries.delete(id);
  }
  return new Map([...handlers].map(([handler, replayed]) => [handler, lossesOf(replayed, isRestarted)]));
}

/** The returned function yields one object for equal events, so that the handlers share it as they did before the start. */
function sharingDecoder(): (entry: Entry) => UserEvent | undefined {
  const events = new Map<string, ReturnType<typeof eventOfJson>>();
  return ({ name, ltime, payload, payload_base64 }) => {
    const json = { event: 'user', name, ltime, payload, payload_base64 };
    const event = events.getOrInsertComputed(JSON.stringify(json), () => eventOfJson(json));
    return event?.type === 'user' ? event : undefined;
  };
}

function lossesOf({ entries, omitted, summary }: Replayed, isRestarted: boolean): Losses {
  const counts: Counts = new Map();
  for (const { unlisted = [], overflow = [] } of [summary, omitted ?? {}])
    for (const { name, count } of isRestarted ? unlisted : [...unlisted, ...overflow])
      addCount(counts, name, count);
  const losses = [...entries.values()].flatMap(({ cause, at, newest, event }): Loss[] => {
    if (event === undefined || (cause === undefined && isRestarted)) return [];
    return [{ event, cause: cause ?? 'interrupted', at, isOvertaken: newest !== true }];
  });
  return { losses, unlisted: counts, gaps: summary.gaps ?? [] };
}
