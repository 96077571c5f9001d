import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CodedError } from '../../../base/errors.ts';
import { EncodingError } from '../../../system/decode-text.ts';
import { systemText } from '../../../system/errors.ts';
import { isSidecarFile, readText } from '../../../system/read-text.ts';
import { type ReadConfig, readConfig } from './decode.ts';
import type { Refusal } from './merge.ts';
import { CONFIG_ENDINGS, syntaxOf } from './syntax.ts';
import { refuseOtherWriters } from './writers.ts';

/** A configuration is a page or two; more is some other file named by mistake. */
const LARGEST_FILE_BYTES = 1 << 20;

/** One source as it was read. */
export interface SourceFile {
  readonly path: string;
  /** Empty when it could not be read. */
  readonly text: string;
  readonly read: ReadConfig;
}

/**
 * Reads configuration files in the order given. A directory stands for its files that end in `.json`, or as our other
 * syntaxes do, by name, not recursively; a file is read whatever its name (agent.md 9.1). Pipes and devices in a directory
 * are passed over. What cannot be read or decoded is told in its place.
 */
export async function readSources(paths: readonly string[]): Promise<readonly SourceFile[]> {
  const sources = paths.map(async (path) => {
    try {
      return await Promise.all(filesOf(path).map(readSource));
    } catch (error) {
      return [{ path, text: '', read: refused(error) }];
    }
  });
  return (await Promise.all(sources)).flat();
}

async function readSource(path: string): Promise<SourceFile> {
  try {
    const text = readConfigText(path);
    return { path, text, read: readConfig(path, text, await syntaxOf(path)) };
  } catch (error) {
    return { path, text: '', read: refused(error) };
  }
}

/** An error as a mistake in a source; `source` names it if it is not a file. */
export function refused(error: unknown, source?: string): Refusal {
  if (!(error instanceof CodedError)) throw error;
  return { error, faults: [{ code: error.code, text: error.message, source }] };
}

/** The files that `path` stands for: itself, or those of a directory. */
export function filesOf(path: string): readonly string[] {
  try {
    if (!statSync(path).isDirectory()) return [path];
    refuseOtherWriters(path);
    const isConfig = (name: string): boolean =>
      !isSidecarFile(name) && CONFIG_ENDINGS.some((ending) => name.endsWith(ending));
    const names = readdirSync(path).filter(isConfig);
    return names
      .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
      .map((name) => join(path, name))
      .filter((file) => statSync(file).isFile());
  } catch (error) {
    throw unreadable(path, error);
  }
}

function readConfigText(path: string): string {
  try {
    refuseOtherWriters(path);
    return readText(path, LARGEST_FILE_BYTES);
  } catch (error) {
    throw unreadable(path, error);
  }
}

function unreadable(path: string, error: unknown): CodedError {
  if (error instanceof EncodingError) {
    return new CodedError(error.code, `Error reading '${path}': ${error.message}`, { cause: error });
  }
  if (error instanceof CodedError) return error;
  return new CodedError('ERR_CONFIG_READ', `Error reading '${path}': ${fileErrorText(path, error)}`, {
    cause: error,
  });
}

/** A file error as Go prints it: `open P: no such file or directory`. */
export function fileErrorText(path: string, error: unknown, action = 'open'): string {
  if (error instanceof EncodingError) return `${path}: ${error.message}`;
  return `${action} ${path}: ${systemText(error)}`;
}
