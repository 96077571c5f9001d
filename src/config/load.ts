import type { KeyTable, ValuesOf } from '../base/config-spec.ts';
import type { Environment } from '../system/programs.ts';
import { yieldToEventLoop } from '../system/time-slices.ts';
import type { ReadConfig } from './read/decode.ts';
import type { SourceFile } from './read/file.ts';
import { readSources, refused } from './read/file.ts';
import type { GivenFlag } from './read/flags.ts';
import { configPaths, layerFromEnvironment, layerFromFlags } from './read/flags.ts';
import { ignoredFileNotes } from './read/ignored-files.ts';
import type { ConfigLayer, MergedConfig, Refusal } from './read/merge.ts';
import { mergeLayers } from './read/merge.ts';
import { ownerNotes } from './read/permissions.ts';

export interface ReadSources<V> {
  /** The files in the order in which they were read. A directory is replaced by its files. */
  readonly files: readonly SourceFile[];
  /** Merges some or all of `files` with the defaults, the environment and the flags. */
  merge(files: readonly SourceFile[]): MergedSources<V>;
  /** Warnings about the permissions of the files, and about files that were not read. */
  readonly notes: readonly string[];
}

interface MergedSources<V> {
  readonly merged: MergedConfig<V>;
  /** Why sources were rejected. The valid values of a rejected source are still merged. */
  readonly refusals: readonly Refusal[];
}

/** Reads all sources (files, environment, flags), continuing after errors. */
export async function readAllSources<T extends KeyTable>(
  table: T,
  flags: readonly GivenFlag[],
  env: Environment,
): Promise<ReadSources<ValuesOf<T>>> {
  const fromFlags = attempt('the command line', () => layerFromFlags(table, flags));
  const fromEnvironment = attempt('the environment', () => layerFromEnvironment(table, env));
  const paths = configPaths(flags);
  const files = await readSources(table, paths);
  await yieldToEventLoop();
  const merge = (chosen: readonly SourceFile[]): MergedSources<ValuesOf<T>> => {
    const fromFiles = chosen.map(({ read }) => read);
    const layers = [...fromFiles, fromEnvironment, fromFlags].map((read) =>
      'error' in read ? (read.partial ?? []) : read.layer,
    );
    // Flag errors come first, because Serf reports them before it opens any file.
    const refusals = [fromFlags, ...fromFiles, fromEnvironment].filter((read) => 'error' in read);
    return { merged: mergeLayers(table, layers), refusals };
  };
  return { files, merge, notes: [...ownerNotes(paths), ...ignoredFileNotes(paths)] };
}

function attempt(source: string, read: () => ConfigLayer): ReadConfig {
  try {
    return { layer: read() };
  } catch (error) {
    return refused(error, source);
  }
}
