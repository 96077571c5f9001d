import { join } from 'node:path';
import { HISTORY_TYPES, type HistoryEntry } from '../api/history.ts';
import * as s from '../api/schema.ts';
import { carriedRecords, RecordFile, type RecordStore, type RecordStores } from '../platform/record-file.ts';

const TEXT = s.optional(s.text);
const DETAILS = { node: TEXT, by: TEXT, name: TEXT, text: TEXT, address: TEXT };
const isEntry = s.guard<HistoryEntry>(
  s.object({ id: s.count, at: s.time, type: s.oneOf(HISTORY_TYPES), ...DETAILS }),
);

/** Stores the history in the state directory. If `directory` is empty, the history survives only `reeve restart`. */
export function historyFile(
  directory: string,
  stores: RecordStores,
  warn: (text: string) => void,
): RecordStore<HistoryEntry> {
  const path = join(directory, 'history.jsonl');
  const options = { path, what: 'history', isRecord: isEntry, stores, warn };
  return directory === '' ? carriedRecords(options) : new RecordFile(options);
}
