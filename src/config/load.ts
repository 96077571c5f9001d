import type { CodedError } from '../base/errors.ts';
import type { Environment } from '../system/programs.ts';
import { yieldToEventLoop } from '../system/time-slices.ts';
import type { ConfigHost } from './host.ts';
import type { Diagnostic } from './read/diagnostic.ts';
import { readSources, refused, type SourceFile } from './read/file.ts';
import { configPaths, type GivenFlag, layerFromEnvironment, layerFromFlags } from './read/flags.ts';
import { type ConfigLayer, type MergedConfig, mergeLayers, type Refusal } from './read/merge.ts';
import { ownerNotes } from './read/permissions.ts';
import type { AgentSettings, CheckedConfig } from './settings.ts';
import { checkConfig } from './validate/validate.ts';

/** A configuration with everything that is wrong with it. */
export interface ReadConfiguration {
  /** In the order they were read. Directories are replaced by their files. */
  readonly files: readonly SourceFile[];
  /** The values of all sources that could be read. */
  readonly merged: MergedConfig;
  /** Undefined when the values are wrong. */
  readonly settings: AgentSettings | undefined;
  /** With any of these an agent does not start. */
  readonly faults: readonly Diagnostic[];
  /** The first mistake, with Serf's text. */
  readonly error: CodedError | undefined;
  /** Warnings. */
  readonly notes: readonly string[];
}

/** Reads all sources and checks the values, and goes on after a mistake: defaults, files, environment, flags. */
export async function readConfiguration(
  flags: readonly GivenFlag[],
  env: Environment,
  host: ConfigHost,
): Promise<ReadConfiguration> {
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
  // Serf finds mistakes in flags before it opens a file.
  const fromFlags = layerOf('the command line', () => layerFromFlags(flags));
  const paths = configPaths(flags);
  const files = await readSources(paths);
  await yieldToEventLoop();
  const fromFiles = files.map(({ read }) => ('error' in read ? refuse(read) : read.layer));
  const fromEnvironment = layerOf('the environment', () => layerFromEnvironment(env));
  const merged = mergeLayers([...fromFiles, fromEnvironment, fromFlags]);
  const checked = await checkConfig(merged, host);
  if ('error' in checked) refuse(checked);
  return {
    files,
    merged,
    settings: 'error' in checked ? undefined : checked.settings,
    faults: refusals.flatMap(({ faults: diagnostics }) => diagnostics),
    error: refusals[0]?.error,
    notes: [...ownerNotes(paths), ...checked.notes],
  };
}

/**
 * The settings of an agent.
 *
 * @throws CodedError for the first mistake, with the line to print
 */
export async function loadConfig(
  flags: readonly GivenFlag[],
  env: Environment,
  host: ConfigHost,
): Promise<CheckedConfig> {
  const { settings, notes, error } = await readConfiguration(flags, env, host);
  if (settings === undefined || error !== undefined) throw error;
  return { settings, notes };
}
