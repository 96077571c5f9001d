import { RUN_RECORD } from '../../api/handlers.ts';
import * as s from '../../api/schema.ts';
import { carriedRecords, RecordFile, type RecordStores } from '../platform/record-file.ts';
import type { RunStore } from './history.ts';

const isRecord = s.guard(RUN_RECORD);

/**
 * Stores runs in a file. One line is written when a run starts, and another line when the run ends. A run
 * without an end line counts as interrupted. That rule also covers a run that is still active when the file
 * is closed.
 * @param warn called with a full sentence if the file cannot be read
 */
export function runFile(path: string, stores: RecordStores, warn: (text: string) => void): RunStore {
  return new RecordFile({ path, what: 'record of handler runs', isRecord, stores, warn });
}

/** Keeps the runs through `reeve restart` if there is no state directory for the file `name`. */
export function carriedRuns(name: string, stores: RecordStores): RunStore {
  return carriedRecords({ path: name, isRecord, stores });
}
