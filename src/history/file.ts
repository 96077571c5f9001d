import { join } from 'node:path';
import { HISTORY_TYPES, type HistoryEntry } from '../api/history.ts';
import { carriedRecords, RecordFile, type RecordStore, type RecordStores } from '../system/record-file.ts';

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

const isText = (value: unknown): boolean => value === undefined || typeof value === 'string';

function isEntry(json: unknown): json is HistoryEntry {
  if (typeof json !== 'object' || json === null) return false;
  const { id, at, type, node, by, name, text, address } = json as Readonly<Record<string, unknown>>;
  if (!Number.isSafeInteger(id) || typeof at !== 'string' || Number.isNaN(Date.parse(at))) return false;
  return HISTORY_TYPES.some((known) => known === type) && [node, by, name, text, address].every(isText);
}
