import type { CodedError } from '../base/errors.ts';
import type { Environment } from '../system/programs.ts';
import { yieldToEventLoop } from '../system/time-slices.ts';
import type { ConfigHost } from './host.ts';
import type { Diagnostic } from './read/diagnostic.ts';
import { readSources, refused, type SourceFile } from './read/file.ts';
import { configPaths, type GivenFlag, layerFromEnvironment, layerFromFlags } from './read/flags.ts';
import { type ConfigLayer, type MergedConfig, mergeLayers, type Refusal } from './read/merge.ts';
import { ownerNotes } from './read/permissions.ts';
import type { AgentConfig, CheckedConfig } from './settings.ts';
import { checkConfig } from './validate/validate.ts';

export interface ReadConfiguration {
  /**
   * The configuration files in the order they were read. For a configuration directory, the list contains the
   * directory's files.
   */
  readonly files: readonly SourceFile[];
  readonly merged: MergedConfig;
  /** Undefined if the values are invalid. */
  readonly config: AgentConfig | undefined;
  /** Errors that prevent the agent from starting. */
  readonly faults: readonly Diagnostic[];
  /** The first error, with Serf's message. */
  readonly error: CodedError | undefined;
  /** Warnings, which do not prevent the agent from starting. */
  readonly notes: readonly string[];
}

/** Reads and validates all sources (defaults, files, environment, flags), continuing after errors. */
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
  // Check the flags first, because Serf reports flag errors before it opens any file.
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
    config: 'error' in checked ? undefined : checked.config,
    faults: refusals.flatMap(({ faults: diagnostics }) => diagnostics),
    error: refusals[0]?.error,
    notes: [...ownerNotes(paths), ...checked.notes],
  };
}

/**
 * Loads the agent's settings.
 *
 * @throws CodedError for the first error, with the line to print
 */
export async function loadConfig(
  flags: readonly GivenFlag[],
  env: Environment,
  host: ConfigHost,
): Promise<CheckedConfig> {
  const { config, notes, error } = await readConfiguration(flags, env, host);
  if (config === undefined || error !== undefined) throw error;
  return { config, notes };
}
