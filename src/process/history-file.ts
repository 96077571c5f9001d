import { RUN_CAUSES, type RunRecord } from '../api/handlers.ts';
import { carriedRecords, RecordFile, type RecordStores } from '../system/record-file.ts';
import type { RunStore } from './history.ts';

const STATES = ['running', 'ok', 'failed', 'interrupted'];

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

const isNumber = (value: unknown): boolean => typeof value === 'number';
const isText = (value: unknown): boolean => typeof value === 'string';
const orAbsent =
  (fits: (value: unknown) => boolean) =>
  (value: unknown): boolean =>
    value === undefined || fits(value);

const FIELDS: Readonly<Record<keyof RunRecord, (value: unknown) => boolean>> = {
  id: Number.isSafeInteger,
  handler: isText,
  kind: orAbsent((kind) => kind === 'renderer' || kind === 'check' || kind === 'job'),
  cause: (cause) => RUN_CAUSES.some((known) => known === cause),
  event: isText,
  attempt: isNumber,
  started: (text) => typeof text === 'string' && !Number.isNaN(Date.parse(text)),
  state: (state) => STATES.some((known) => known === state),
  duration_ms: orAbsent(isNumber),
  exit: orAbsent(isText),
  step: orAbsent(isText),
  stdout: orAbsent(isText),
  stderr: orAbsent(isText),
  content: orAbsent(isText),
};

function isRecord(json: unknown): json is RunRecord {
  if (typeof json !== 'object' || json === null) return false;
  const facts = json as Readonly<Record<string, unknown>>;
  return Object.entries(FIELDS).every(([name, fits]) => fits(facts[name]));
}
