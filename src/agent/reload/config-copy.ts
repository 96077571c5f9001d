// While the configuration on disk is invalid, the service keeps a copy of the loaded files, so that a boot acts like a refused
// reload. The copy is valid for one exact state of the files, and is never mixed with them.

import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as s from '../../api/schema.ts';
import { tryOr } from '../../base/try-or.ts';
import { isSidecarFile, readBytes } from '../../system/files/read-text.ts';
import { MAX_STATE_FILE_BYTES } from '../../system/files/state-file.ts';
import { parseFile, type StateFiles } from '../../system/platform/files.ts';
import type { WriteReport } from '../../system/platform/writer.ts';
import { type FileText, MAX_FILE_BYTES } from '../config/read/file.ts';
import { refuseOtherWriters } from '../config/read/permissions.ts';
import { hasConfigExtension } from '../config/read/syntax.ts';
import type { ConfigDrift } from './config-drift.ts';

export const CONFIG_COPY_FILE = 'loaded-config.json';

const COPY = s.object({
  /** The digest of the invalid files. */
  replaces: s.text,
  /** The boot in which the agent was asked to stop. */
  stoppedIn: s.optional(s.text),
  files: s.list(s.object({ path: s.text, text: s.text })),
});

const REPORT: WriteReport = {
  what: 'config',
  subject: 'a copy of the loaded configuration',
  consequence: 'the agent would not start after a boot',
};

export interface CopyPlace {
  /** The configuration's files and directories. */
  readonly paths: readonly string[];
  readonly bootId: string | undefined;
}

/** Returns the saved files, if they may replace those on disk. After a stop, only a boot allows that. */
export function usableCopy(
  stateDirectory: string,
  { paths, bootId }: CopyPlace,
): readonly FileText[] | undefined {
  if (stateDirectory === '') return undefined;
  const path = join(stateDirectory, CONFIG_COPY_FILE);
  const read = (): Uint8Array => {
    refuseOtherWriters(path);
    return readBytes(path, MAX_STATE_FILE_BYTES);
  };
  const found = parseFile(read, (json) => s.parse(COPY, json));
  if (found === undefined || !('value' in found)) return undefined;
  const { replaces, stoppedIn, files } = found.value;
  return stoppedIn !== bootId && replaces === digestOf(paths) ? files : undefined;
}

/** Saves the copy while the files are invalid, and deletes it once they are valid. */
export class ConfigCopy {
  readonly #drift: Pick<ConfigDrift, 'loadedFiles' | 'isInvalid'>;
  readonly #files: StateFiles;
  readonly #place: CopyPlace;
  /** The latest content as JSON, and null for a file from an earlier process. */
  #written: string | null | undefined;
  #isStopping = false;

  constructor(drift: Pick<ConfigDrift, 'loadedFiles' | 'isInvalid'>, files: StateFiles, place: CopyPlace) {
    this.#drift = drift;
    this.#files = files;
    this.#place = place;
    this.#written = files.readJson(CONFIG_COPY_FILE, Boolean) && null;
  }

  /** Resolves when the write has begun. */
  async update(): Promise<void> {
    const isInvalid = await this.#drift.isInvalid({ looksUpUsers: this.#isStopping });
    const copy = isInvalid ? this.#copy() : undefined;
    const json = JSON.stringify(copy);
    if (json === this.#written) return;
    this.#written = json;
    if (copy === undefined) void this.#files.write(CONFIG_COPY_FILE, undefined, REPORT);
    else void this.#files.writeJson(CONFIG_COPY_FILE, copy, REPORT);
  }

  /** Makes the next start in this boot fail on invalid files, so that `systemctl restart` reports them. */
  stop(): Promise<void> {
    this.#isStopping = true;
    return this.update();
  }

  #copy(): s.Infer<typeof COPY> {
    const { paths, bootId } = this.#place;
    return {
      replaces: digestOf(paths),
      ...(this.#isStopping && bootId !== undefined && { stoppedIn: bootId }),
      files: this.#drift.loadedFiles,
    };
  }
}

/** Unlike a load, this also reads the files that are refused, for example because of their permissions. */
function digestOf(paths: readonly string[]): string {
  const hash = createHash('sha256');
  for (const file of paths.flatMap(filesIn)) {
    const bytes = tryOr(
      () => (statSync(file).isFile() ? readBytes(file, MAX_FILE_BYTES) : undefined),
      undefined,
    );
    hash.update(JSON.stringify([file, bytes?.length])).update(bytes ?? '');
  }
  return hash.digest('hex');
}

function filesIn(path: string): readonly string[] {
  const names = tryOr(() => readdirSync(path), undefined);
  if (names === undefined) return [path];
  return names
    .filter((name) => hasConfigExtension(name) && !isSidecarFile(name))
    .sort()
    .map((name) => join(path, name));
}
