// The record of a `recipe add`: the recipe, the chosen options, and the hashes of the written files.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { textMap } from '../base/text.ts';
import { isSidecarFile } from '../system/files/read-text.ts';
import { STATE_VERSION, versionOf } from '../system/files/state-file.ts';
import { textOfDataFile } from '../system/files/utf8.ts';
import type { Choice } from './options.ts';

/**
 * The file extension of install records. The extension differs from `.json`, so that the agent does not load the
 * records as configuration.
 */
const RECORD_EXTENSION = '.recipe';

export interface Installed {
  readonly name: string;
  /** The recipe's name, or the path of its folder if the recipe is not bundled. */
  readonly recipe: string;
  readonly choice: Choice;
  /** The generated file; empty for a handler. */
  readonly target: string;
  /** SHA-256 of each file as it was written, by path. */
  readonly files: ReadonlyMap<string, string>;
}

export function digest(bytes: Uint8Array | string): string {
  return createHash('sha256').update(bytes).digest('hex');
}

export function recordPath(directory: string, name: string): string {
  return join(directory, name + RECORD_EXTENSION);
}

export function recordText({ recipe, choice, target, files }: Installed): string {
  const record = {
    version: STATE_VERSION,
    recipe,
    set: Object.fromEntries(choice.values),
    ...(choice.tags && { tags: Object.fromEntries(choice.tags) }),
    ...(choice.learned?.size && { learned: Object.fromEntries(choice.learned) }),
    target,
    files: Object.fromEntries(files),
  };
  return `${JSON.stringify(record, null, 2)}\n`;
}

/**
 * Reads the install record of the recipe installed under `name`. Returns undefined if no such record exists.
 * @throws CodedError `ERR_RECIPE_RECORD` if the record cannot be read
 */
export function readRecord(directory: string, name: string): Installed | undefined {
  const path = recordPath(directory, name);
  if (!existsSync(path)) return undefined;
  try {
    const root = JSON.parse(textOfDataFile(readFileSync(path))) as Readonly<Record<string, unknown>>;
    if (versionOf(root) > STATE_VERSION) {
      throw new Error(
        `a newer release wrote it (format version ${versionOf(root)}), so upgrade reeve to use it`,
      );
    }
    const { recipe, target = '', tags } = root;
    if (typeof recipe !== 'string' || typeof target !== 'string') throw new Error("it has no 'recipe'");
    const map = (key: string): ReadonlyMap<string, string> =>
      textMap(key, root[key], (why) => new Error(why));
    const choice = {
      values: map('set'),
      tags: tags === undefined ? undefined : map('tags'),
      ...('learned' in root && { learned: map('learned') }),
    };
    return { name, recipe, choice, target, files: map('files') };
  } catch (error) {
    throw new CodedError(
      'ERR_RECIPE_RECORD',
      `${path}: ${messageOf(error)}; run 'recipe add' with -force to recreate it`,
      { cause: error },
    );
  }
}

/**
 * Reads the install records of all recipes in a configuration directory, sorted by name.
 * @throws CodedError `ERR_RECIPE_RECORD`
 */
export function installedIn(directory: string): readonly Installed[] {
  if (!existsSync(directory)) return [];
  return namesIn(directory)
    .filter((file) => file.endsWith(RECORD_EXTENSION) && !isSidecarFile(file))
    .sort()
    .flatMap((file) => readRecord(directory, file.slice(0, -RECORD_EXTENSION.length)) ?? []);
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    throw new CodedError('ERR_RECIPE_RECORD', `${directory}: ${messageOf(error)}`, { cause: error });
  }
}

export function editedFiles({ files }: Installed): readonly string[] {
  return [...files]
    .filter(([path, hash]) => existsSync(path) && digest(readFileSync(path)) !== hash)
    .map(([path]) => path);
}
