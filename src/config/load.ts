import type { KeyTable, ValuesOf } from '../base/config-spec.ts';
import type { Environment } from '../system/programs.ts';
import { yieldToEventLoop } from '../system/time-slices.ts';
import type { SourceFile } from './read/file.ts';
import { readSources, refused } from './read/file.ts';
import type { GivenFlag } from './read/flags.ts';
import { configPaths, layerFromEnvironment, layerFromFlags } from './read/flags.ts';
import type { ConfigLayer, MergedConfig, Refusal } from './read/merge.ts';
import { mergeLayers } from './read/merge.ts';
import { ownerNotes } from './read/permissions.ts';

export interface ReadSources<V> {
  /** The files in the order in which they were read. A directory is replaced by its files. */
  readonly files: readonly SourceFile[];
  readonly merged: MergedConfig<V>;
  /** Why sources were rejected. The valid values of a rejected source are still merged. */
  readonly refusals: readonly Refusal[];
  /** Warnings about the permissions of the files. */
  readonly notes: readonly string[];
}

/** Reads and merges all sources (defaults, files, environment, flags), continuing after errors. */
export async function readAllSources<T extends KeyTable>(
  table: T,
  flags: readonly GivenFlag[],
  env: Environment,
): Promise<ReadSources<ValuesOf<T>>> {
  const refusals: Refusal[] = [];
  const refuse = (refusal: Refusal): ConfigLayer => {
    refusals.push(refusal);
    return refusal.partial ?? [];
  };
  const layerOf = (source: string, read: () => ConfigLayer): ConfigLayer => {
    try {
      return read();
    } catch (error) {
      return refuse(refused(error, source));
    }
  };
  // Check the flags first, because Serf reports flag errors before it opens any file.
  const fromFlags = layerOf('the command line', () => layerFromFlags(table, flags));
  const paths = configPaths(flags);
  const files = await readSources(table, paths);
  await yieldToEventLoop();
  const fromFiles = files.map(({ read }) => ('error' in read ? refuse(read) : read.layer));
  const fromEnvironment = layerOf('the environment', () => layerFromEnvironment(table, env));
  const merged = mergeLayers(table, [...fromFiles, fromEnvironment, fromFlags]);
  return { files, merged, refusals, notes: ownerNotes(paths) };
}
