import { readdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { KeyTable, ValuesOf } from '../../../base/config-spec.ts';
import { type Note, warning } from '../../../base/notes.ts';
import type { Environment } from '../../../system/programs/run-program.ts';
import { yieldToEventLoop } from '../../../system/time-slices.ts';
import type { ReadConfig } from './decode.ts';
import { decodeSources, type FileText, readSources, refused, type SourceFile } from './file.ts';
import { configPaths, type GivenFlag, layerFromEnvironment, layerFromFlags } from './flags.ts';
import { type ConfigLayer, type MergedConfig, mergeLayers, type Refusal } from './merge.ts';
import { ownerNotes } from './permissions.ts';
import { hasConfigExtension } from './syntax.ts';

/** The number of file names in one warning. */
const MAX_NAMES = 5;

/** Formats that are probably meant for the agent, and a supported file that an editor has saved as `.txt`. */
const OTHER_FORMAT = /\.(?:hcl|toml|json5|hjson|(?:jsonc?|ya?ml)\.txt)$/i;
/** These extensions are also common for the files of other programs, such as templates. */
const GENERIC_FORMAT = /\.(?:conf|config|cfg|ini|properties|xml)$/i;
const AGENT_NAME = /^(?:reeve|serf|consul|agent|config)\b/i;

export interface ReadSources<V> {
  /** The files in the order in which they were read. A directory is replaced by its files. */
  readonly files: readonly SourceFile[];
  /** The layers of the environment and the flags, which override every file. */
  readonly fixed: ConfigLayer;
  /** Merges some or all of `files` with the defaults, the environment and the flags. */
  merge(files: readonly SourceFile[]): MergedSources<V>;
  /** Warnings about the permissions of the files, and about files that were not read. */
  readonly notes: readonly Note[];
}

interface MergedSources<V> {
  readonly merged: MergedConfig<V>;
  /** Why sources were rejected. The valid values of a rejected source are still merged. */
  readonly refusals: readonly Refusal[];
}

/** Returns true if a running agent loads the directory, through a flag that the caller does not have. */
type IsLoaded = (directory: string) => boolean;

export interface ReadOptions {
  readonly isLoaded?: IsLoaded;
  /** Replaces all files on disk. */
  readonly copy?: readonly FileText[] | undefined;
}

/** Reads all sources (files, environment, flags), continuing after errors. */
export async function readAllSources<T extends KeyTable>(
  table: T,
  flags: readonly GivenFlag[],
  env: Environment,
  { isLoaded = () => false, copy }: ReadOptions = {},
): Promise<ReadSources<ValuesOf<T>>> {
  const saved = flags.filter(({ isDefault }) => isDefault);
  const typed = flags.filter(({ isDefault }) => !isDefault);
  const fromFlags = attempt('the command line', () => layerFromFlags(table, typed));
  const fromEnvironment = attempt('the environment', () => layerFromEnvironment(table, env));
  const paths = configPaths(flags);
  const files = await (copy === undefined ? readSources(table, paths) : decodeSources(table, copy));
  await yieldToEventLoop();
  const merge = (chosen: readonly SourceFile[]): MergedSources<ValuesOf<T>> => {
    const fromFiles = chosen.map(({ read }) => read);
    const layers = [...fromFiles, fromEnvironment, fromFlags].map((read) =>
      'error' in read ? (read.partial ?? []) : read.layer,
    );
    // Flag errors come first, because Serf reports them before it opens any file.
    const refusals = [fromFlags, ...fromFiles, fromEnvironment].filter((read) => 'error' in read);
    return { merged: mergeLayers(table, [layerFromFlags(table, saved), ...layers]), refusals };
  };
  const fixed = [fromEnvironment, fromFlags].flatMap((read) => ('error' in read ? [] : read.layer));
  const notes = [
    ...ownerNotes(paths),
    ...ignoredFileNotes(paths),
    ...ignoredDropInNotes(paths, files, isLoaded),
  ];
  return { files, fixed, merge, notes };
}

function attempt(source: string, read: () => ConfigLayer): ReadConfig {
  try {
    return { layer: read() };
  } catch (error) {
    return refused(error, source);
  }
}

/** Returns a warning for each directory in `paths` with files that look like configuration, but are not read. */
function ignoredFileNotes(paths: readonly string[]): readonly Note[] {
  return paths.flatMap((path) => {
    const names = visibleFilesIn(path);
    const hasNoConfig = !names.some(hasConfigExtension);
    const ignored = names.filter(
      (name) =>
        OTHER_FORMAT.test(name) || (GENERIC_FORMAT.test(name) && (hasNoConfig || AGENT_NAME.test(name))),
    );
    if (ignored.length === 0) return [];
    return [
      warning(
        'ignored-file',
        `ignoring ${nameList(ignored)} in '${path}', because only .json, .jsonc, .yaml and .yml files are read; convert the configuration to JSON or YAML`,
      ),
    ];
  });
}

/** Returns a warning for each `conf.d` in `paths` with configuration that neither a flag nor a symlink loads. */
function ignoredDropInNotes(
  paths: readonly string[],
  files: readonly SourceFile[],
  isLoaded: IsLoaded,
): readonly Note[] {
  return paths.flatMap((path) => {
    const directory = join(path, 'conf.d');
    const names = visibleFilesIn(directory).filter(hasConfigExtension);
    if (names.length === 0 || paths.some((other) => realPath(other) === realPath(directory))) return [];
    const loaded = new Set(files.map((file) => realPath(file.path)));
    const ignored = names.filter((name) => !loaded.has(realPath(join(directory, name))));
    if (ignored.length === 0 || isLoaded(directory)) return [];
    return [
      warning(
        'ignored-subdirectory',
        `ignoring ${nameList(ignored)} in '${directory}', because subdirectories are not read; move the configuration to '${path}', or add -config-dir=${directory}`,
      ),
    ];
  });
}

function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

function nameList(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMES).map((name) => JSON.stringify(name));
  return shown.join(', ') + (names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : '');
}

function visibleFilesIn(path: string): readonly string[] {
  try {
    return readdirSync(path, { withFileTypes: true })
      .filter((entry) => !entry.isDirectory() && !entry.name.startsWith('.'))
      .map(({ name }) => name)
      .sort();
  } catch {
    // The path is a file, or reading the sources has already reported the error.
    return [];
  }
}
