// Keeps Serf's tags file and keyring file up to date. Neither is in the state directory, and each has Serf's format.

import * as s from '../../api/schema.ts';
import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import type { Millis } from '../../base/machine.ts';
import type { RestartState, Stores } from '../../system/platform/stores.ts';
import type { Unsaved, WriteReport } from '../../system/platform/writer.ts';
import { within } from '../../system/timers.ts';
import { readKeyringFile, writeKeyringFile } from '../config/files/keyring-file.ts';
import { readTagsFile, writeTagsFile } from '../config/files/tags-file.ts';

type Tags = ReadonlyMap<string, string>;
type Keys = readonly Uint8Array[];

const CARRIED = s.object({ path: s.text, texts: s.list(s.text) });

export interface SavedFile<T> {
  /** The value that the previous process could not save before `reeve restart`. It is newer than the file. */
  readonly inherited: T | undefined;
  /** Resolves after at most `waitMs`. If the value is not on disk by then, the write continues or is retried. */
  readonly save: (value: T, waitMs: Millis) => Promise<Unsaved>;
}

interface Format<T> extends WriteReport {
  readonly read: (path: string) => T | undefined;
  readonly write: (path: string, value: T, signal: AbortSignal) => Promise<void>;
  /** Equal values have equal texts. */
  readonly toTexts: (value: T) => readonly string[];
  readonly fromTexts: (texts: readonly string[]) => T;
}

export const TAGS_FILE: Format<Tags> = {
  what: 'tags',
  subject: 'the tags',
  consequence: 'the latest changes would be lost if the agent stopped',
  read: readTagsFile,
  write: writeTagsFile,
  toTexts: (tags) => [...tags].map((entry) => JSON.stringify(entry)).sort(),
  fromTexts: (texts) => new Map(texts.map((text) => JSON.parse(text) as [string, string])),
};

export const KEYRING_FILE: Format<Keys> = {
  what: 'keyring',
  subject: 'the encryption keys',
  consequence: 'if the agent stopped, it would start with its old keys and might be locked out',
  read: readKeyringFile,
  write: writeKeyringFile,
  toTexts: (keys) => keys.map(encodeBase64),
  fromTexts: (texts) => texts.map(decodeBase64),
};

function restartKeyOf({ what }: WriteReport): string {
  return `unsaved-${what}`;
}

/** True if the previous process has passed on a value that is newer than the file at `path`. */
export function unsavedIn(state: RestartState, path: string, format: WriteReport): boolean {
  return s.parse(CARRIED, state[restartKeyOf(format)])?.path === path;
}

/** Returns undefined if `path` is empty. */
export function savedFile<T>(stores: Stores, path: string, format: Format<T>): SavedFile<T> | undefined {
  if (path === '') return undefined;
  const writer = stores.writer(path, format);
  let latest: readonly string[] | undefined;
  const isLatest = (value: T | undefined): boolean =>
    value !== undefined && JSON.stringify(format.toTexts(value)) === JSON.stringify(latest);
  const isInFile = (): boolean => {
    try {
      return isLatest(format.read(path));
    } catch {
      return false;
    }
  };
  const write = (value: T): Promise<Unsaved> => {
    // A repeated command starts no new write, so that it can succeed even if every write takes longer than it waits.
    if (isLatest(value) && (writer.isPending || isInFile())) return writer.flush();
    latest = format.toTexts(value);
    return writer.write((signal) => format.write(path, value, signal));
  };
  const current = () => (writer.isPending ? { path, texts: latest } : undefined);
  const carried = s.parse(CARRIED, stores.carry(restartKeyOf(format), current));
  const inherited = carried?.path === path ? format.fromTexts(carried.texts) : undefined;
  if (inherited !== undefined) void write(inherited);
  return {
    inherited,
    async save(value, waitMs) {
      const ended = await within(
        waitMs,
        write(value).then((reason) => ({ reason })),
      );
      const slow = `Failed to write ${format.what} file: write ${path}: the disk is slow and has not finished the write`;
      return ended === undefined ? slow : ended.reason;
    },
  };
}
