// Saves the named handlers' lost and unfinished events as a journal of changes, so that a backlog is written only once.

import { join } from 'node:path';
import * as s from '../../api/schema.ts';
import { tryOr } from '../../base/try-or.ts';
import type { UserEvent } from '../../events/event.ts';
import { payloadJson } from '../../events/json.ts';
import { carriedRecords, RecordFile } from '../../system/platform/record-file.ts';
import type { Stores } from '../../system/platform/stores.ts';
import type { Unsaved } from '../../system/platform/writer.ts';
import { eventOfJson } from '../input/event-json.ts';
import { LOSS_CAUSES, type Loss } from './lost.ts';
import { addCount, type Counts, LostList, MAX_LISTED_BYTES, MAX_LISTED_EVENTS, sizeOf } from './lost-list.ts';

const FILE_NAME = 'all-lost-events.jsonl';

/** An entry without a cause is queued or running. */
const STATE_FIELDS = { id: s.count, at: s.number, cause: s.optional(s.oneOf(LOSS_CAUSES)) };
const COUNTS = s.optional(s.list(s.object({ name: s.text, count: s.count })));
const ENTRY = s.object({
  ...STATE_FIELDS,
  name: s.text,
  ltime: s.number,
  payload: s.optional(s.text),
  payload_base64: s.optional(s.text),
});
/** The changes for one handler. A record without a handler invalidates all earlier records. */
const RECORD = s.object({
  id: s.count,
  handler: s.optional(s.text),
  skipsStale: s.optional(s.flag),
  added: s.optional(s.list(ENTRY)),
  changed: s.optional(s.list(s.object(STATE_FIELDS))),
  ended: s.optional(s.list(s.count)),
  /** The lost events beyond the limits. */
  unlisted: COUNTS,
  /** The unfinished events beyond the limits. */
  overflow: COUNTS,
});
type JournalRecord = s.Infer<typeof RECORD>;
type Change = Omit<JournalRecord, 'id'>;
type EntryState = Pick<s.Infer<typeof ENTRY>, keyof typeof STATE_FIELDS>;

export type JournalFile = Pick<RecordFile<JournalRecord>, 'load' | 'save'> &
  Partial<Pick<RecordFile<JournalRecord>, 'rewrite' | 'sync' | 'whyUnsaved' | 'close'>>;

/** Opens the journal's file. Without a directory, the journal survives only `reeve restart`. */
export function journalFile(directory: string, stores: Stores, warn: (text: string) => void): JournalFile {
  const options = { path: join(directory, FILE_NAME), isRecord: s.guard(RECORD), stores };
  if (directory === '') return carriedRecords(options);
  // The stores hide the file of another node until it has been set aside.
  const isOwn = stores.isRestarted || tryOr(() => stores.files.read(FILE_NAME) !== undefined, true);
  return new RecordFile({ ...options, what: 'list of lost user events', warn, startsEmpty: !isOwn });
}

/** What the journal is to contain for one handler. */
export interface HandlerState {
  readonly list: LostList;
  /** The events that a crash would lose, oldest first. */
  readonly unfinished: readonly UserEvent[];
}

/** What the journal contained at the start. */
export interface SavedState {
  readonly list: LostList;
  readonly interrupted: readonly Loss[];
  readonly overflow: Counts;
}

/** What the file contains for one handler. */
interface Written {
  readonly entries: Map<UserEvent, EntryState>;
  readonly summary: Pick<Change, 'skipsStale' | 'unlisted' | 'overflow'>;
}

export class LostJournal {
  readonly initial: ReadonlyMap<string, SavedState>;
  readonly #file: JournalFile;
  readonly #current: () => ReadonlyMap<string, HandlerState>;
  readonly #wall: () => number;
  readonly #written = new Map<string, Written>();
  #lastRecordId: number;
  #lastEntryId = 0;
  /** The entries up to this ID survive a power failure. */
  #syncedEntryId = 0;
  /** True while the file has entries that `#written` does not know. */
  #needsRewrite: boolean;
  #isClosed = false;
  #latestWrite: Promise<unknown> = Promise.resolve();

  constructor(file: JournalFile, current: () => ReadonlyMap<string, HandlerState>, wall: () => number) {
    this.#file = file;
    this.#current = current;
    this.#wall = wall;
    const records = file.load(() => this.#allRecords());
    this.#lastRecordId = records.at(-1)?.id ?? 0;
    this.#needsRewrite = records.some(({ handler }) => handler !== undefined);
    this.initial = replay(records);
  }

  /** True if the file has no room for a further event of the handler. */
  isFull(handler: string): boolean {
    const { unlisted = [], overflow = [] } = this.#written.get(handler)?.summary ?? {};
    return overflow.length > 0 || (unlisted.length > 0 && this.#sizeOf(handler) >= MAX_LISTED_EVENTS);
  }

  /** Appends the changes since the last call. They survive a crash of the agent once `written` has resolved. */
  save(): void {
    const hadLosses = this.#hasLosses();
    const changes = this.#update();
    // The payloads may be confidential, so the file does not keep them after the last loss has ended.
    const hasEnded = hadLosses && !this.#hasLosses();
    if (this.#needsRewrite || hasEnded || (this.#isClosed && changes.length > 0)) this.rewrite();
    else for (const change of changes) this.#latestWrite = this.#file.save(this.#record(change));
  }

  written(): Promise<unknown> {
    return this.#latestWrite;
  }

  /** Makes the saved events survive a power failure. A success need not, because a rerun of its event is harmless. */
  sync(): void {
    const isUnsynced = ({ id }: EntryState): boolean => id > this.#syncedEntryId;
    if (this.#entries().some(isUnsynced)) void this.#file.sync?.();
    this.#syncedEntryId = this.#lastEntryId;
  }

  /** Replaces the file, which removes the payloads of the events that have ended. */
  rewrite(): void {
    this.#needsRewrite = false;
    this.#latestWrite = this.#file.rewrite?.() ?? Promise.resolve();
  }

  async whyUnsaved(): Promise<Unsaved> {
    return this.#file.whyUnsaved?.();
  }

  /** Closes the file after its last write. An event can still arrive during the stop, and then causes a rewrite. */
  close(): void {
    this.#isClosed = true;
    void this.#file.close?.();
  }

  #sizeOf(handler: string): number {
    return this.#written.get(handler)?.entries.size ?? 0;
  }

  #entries(): EntryState[] {
    return [...this.#written.values()].flatMap(({ entries }) => [...entries.values()]);
  }

  #hasLosses(): boolean {
    return this.#entries().some(({ cause }) => cause !== undefined);
  }

  #record(change: Change): JournalRecord {
    this.#lastRecordId += 1;
    return { id: this.#lastRecordId, ...change };
  }

  #allRecords(): JournalRecord[] {
    this.#update();
    const changes = [...this.#written].map(([handler, { entries, summary }]) => ({
      handler,
      ...summary,
      added: [...entries].map(([event, state]) => entryJson(event, state)),
    }));
    return [{}, ...changes].map((change) => this.#record(change));
  }

  /** Brings `#written` up to date, and returns the changes. */
  #update(): Change[] {
    const current = this.#current();
    const handlers = new Set([...this.#written.keys(), ...current.keys()]);
    return [...handlers].flatMap((handler) =>
      this.#updateHandler(handler, current.get(handler) ?? { list: new LostList(false), unfinished: [] }),
    );
  }

  #updateHandler(handler: string, state: HandlerState): Change[] {
    const { wanted, summary } = contentOf(state);
    const before = this.#written.get(handler);
    const entries = before?.entries ?? new Map<UserEvent, EntryState>();
    const changes = this.#updateEntries(entries, wanted);
    const isEmpty = entries.size === 0 && summary.unlisted === undefined && summary.overflow === undefined;
    if (isEmpty) this.#written.delete(handler);
    else this.#written.set(handler, { entries, summary });
    const hasNewSummary = before ? JSON.stringify(before.summary) !== JSON.stringify(summary) : !isEmpty;
    return hasNewSummary || Object.keys(changes).length > 0 ? [{ handler, ...summary, ...changes }] : [];
  }

  #updateEntries(
    entries: Written['entries'],
    wanted: ReadonlyMap<UserEvent, Loss | undefined>,
  ): Pick<Change, 'added' | 'changed' | 'ended'> {
    const added: s.Infer<typeof ENTRY>[] = [];
    const changed: EntryState[] = [];
    const ended: number[] = [];
    for (const [event, { id }] of entries) if (!wanted.has(event) && entries.delete(event)) ended.push(id);
    for (const [event, loss] of wanted) {
      const known = entries.get(event);
      if (known !== undefined && known.cause === loss?.cause) continue;
      if (known === undefined) this.#lastEntryId += 1;
      const id = known?.id ?? this.#lastEntryId;
      const entry = loss === undefined ? { id, at: this.#wall() } : { id, at: loss.at, cause: loss.cause };
      entries.set(event, entry);
      if (known === undefined) added.push(entryJson(event, entry));
      else changed.push(entry);
    }
    return {
      ...(added.length > 0 && { added }),
      ...(changed.length > 0 && { changed }),
      ...(ended.length > 0 && { ended }),
    };
  }
}

/** Selects the losses, and as many unfinished events as fit within the limits. The others are counted. */
function contentOf({ list, unfinished }: HandlerState): {
  wanted: Map<UserEvent, Loss | undefined>;
  summary: Written['summary'];
} {
  const wanted = new Map<UserEvent, Loss | undefined>(list.losses.map((loss) => [loss.event, loss]));
  const overflow: Counts = new Map();
  let bytes = list.losses.reduce((sum, { event }) => sum + sizeOf(event), 0);
  for (const event of unfinished) {
    if (wanted.has(event)) continue;
    bytes += sizeOf(event);
    if (wanted.size < MAX_LISTED_EVENTS && bytes <= MAX_LISTED_BYTES) wanted.set(event, undefined);
    else addCount(overflow, event.name, 1);
  }
  const summary = {
    ...(list.skipsStale && { skipsStale: true }),
    ...(list.unlisted.size > 0 && { unlisted: countsJson(list.unlisted) }),
    ...(overflow.size > 0 && { overflow: countsJson(overflow) }),
  };
  return { wanted, summary };
}

function countsJson(counts: Counts): { name: string; count: number }[] {
  return [...counts].map(([name, count]) => ({ name, count }));
}

function entryJson({ name, ltime, payload }: UserEvent, state: EntryState): s.Infer<typeof ENTRY> {
  return { ...state, name, ltime, ...payloadJson(payload) };
}

function replay(records: readonly JournalRecord[]): Map<string, SavedState> {
  const handlers = new Map<string, { entries: Map<number, s.Infer<typeof ENTRY>>; last: Change }>();
  for (const record of records) {
    const { handler, added = [], changed = [], ended = [] } = record;
    if (handler === undefined) {
      handlers.clear();
      continue;
    }
    const entries = handlers.get(handler)?.entries ?? new Map<number, s.Infer<typeof ENTRY>>();
    for (const entry of added) entries.set(entry.id, entry);
    for (const state of changed) {
      const entry = entries.get(state.id);
      if (entry !== undefined) entries.set(state.id, { ...entry, ...state });
    }
    for (const id of ended) entries.delete(id);
    handlers.set(handler, { entries, last: record });
  }
  return new Map(
    [...handlers].map(([handler, { entries, last }]) => [handler, stateOf(handler, entries.values(), last)]),
  );
}

function stateOf(handler: string, entries: Iterable<s.Infer<typeof ENTRY>>, last: Change): SavedState {
  const { skipsStale = false, unlisted = [], overflow = [] } = last;
  const list = new LostList(skipsStale);
  const interrupted: Loss[] = [];
  for (const { name, count } of unlisted) addCount(list.unlisted, name, count);
  for (const { cause, at, ...json } of entries) {
    const event = eventOfJson({ ...json, event: 'user' });
    if (event?.type !== 'user') continue;
    if (cause === undefined) interrupted.push({ handler, event, cause: 'interrupted', at });
    else list.add({ handler, event, cause, at });
  }
  return { list, interrupted, overflow: new Map(overflow.map(({ name, count }) => [name, count])) };
}
