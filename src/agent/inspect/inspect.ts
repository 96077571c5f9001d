import { resolve } from 'node:path';
import { type CodedError, messageOf } from '../../base/errors.ts';
import { isWarning, type Note } from '../../base/notes.ts';
import { jobWarnings } from '../../features/jobs/inspect/warnings.ts';
import { oldRedisRecipeProblems } from '../../features/render/old-redis-recipe.ts';
import { prepareRenderer } from '../../features/render/prepare.ts';
import type { RendererSpec } from '../../features/render/spec.ts';
import { codeOf } from '../../system/errors.ts';
import { agentsAmong, processesHere } from '../../system/programs/local-agents.ts';
import type { Environment } from '../../system/programs/run-program.ts';
import type { AgentConfig } from '../config/config.ts';
import type { ConfigHost } from '../config/host.ts';
import { type ReadConfiguration, readConfiguration } from '../config/load.ts';
import { type Diagnostic, diagnosticOf, inOrder } from '../config/read/diagnostic.ts';
import type { SourceFile } from '../config/read/file.ts';
import type { GivenFlag } from '../config/read/flags.ts';
import { ignoredInputIn, lineFinder } from '../config/read/json.ts';
import { overrideNotes } from '../config/read/overrides.ts';
import { isYaml } from '../config/read/syntax.ts';
import { CONFIG_TABLE } from '../config/table/table.ts';
import { handlerOrderNotes } from '../config/validate/filter-warnings.ts';
import { moduleSyntaxErrors } from '../config/validate/module-syntax.ts';
import { openGossipNotes, withoutNoKeyWarning } from '../config/validate/open-gossip.ts';
import { programWarnings } from '../config/validate/program-warnings.ts';
import { CLOSED_SERVICE_NOTE, wouldServiceBeClosed } from './closed-service.ts';
import { unitProvidesKey } from './service-key.ts';
import { startErrors } from './start-errors.ts';

/** The result of inspecting a configuration. Errors are sorted by file and line. */
export interface Inspection extends Omit<ReadConfiguration, 'error'> {
  /** The broken modules and templates. An agent starts despite them, but refuses a reload. */
  readonly reloadFaults: readonly Diagnostic[];
}

/**
 * Reads a configuration as `reeve run` would. Also reads the files that an agent would read at a later stage, such as
 * templates. Does not write files or open sockets.
 */
export async function inspectSources(
  flags: readonly GivenFlag[],
  env: Environment,
  host: ConfigHost,
): Promise<Inspection> {
  const isLoaded = (directory: string): boolean =>
    agentsAmong(processesHere(), resolve(directory)).length > 0;
  const read = await readConfiguration(flags, env, host, { isLoaded });
  const { config, files } = read;
  const found = [...read.faults, ...(config === undefined ? [] : startDiagnostics(config))];
  const templates = await templateErrors(config?.renderers ?? []);
  const modules = config === undefined ? [] : await moduleSyntaxErrors(config);
  const diagnostics = found.filter((diagnostic) => !isSuppliedByUnit(diagnostic));
  const isAgentUser = !files.some(({ path }) => isServiceFile(path));
  const notes = [
    ...(isAgentUser ? read.notes : serviceNotes(read)),
    ...(read.config === undefined ? [] : handlerOrderNotes(read.config)),
    ...(found.some(isSuppliedByUnit) ? [UNIT_STATE_DIR_NOTE] : []),
    ...files.flatMap(ignoredInputNotes),
    ...overrideNotes(
      CONFIG_TABLE,
      files.map(({ read }) => ('error' in read ? (read.partial ?? []) : read.layer)),
    ),
    ...templates.unreadable.map(messageOf),
    ...oldRedisRecipeProblems(config?.renderers ?? []).map(({ text, next }) => `${text}; ${next}`),
    ...(config ? await programWarnings(config, { env, isAgent: false, isAgentUser }) : []),
    ...(config?.jobs ?? []).flatMap((job) => jobWarnings(job, new Date())),
  ];
  const reloadFaults = [...modules, ...templates.invalid].map(diagnosticOf);
  return { ...read, faults: byFile(diagnostics, files), reloadFaults, notes };
}

/** Omits the warnings about open gossip if the service is closed, or gets a key from its unit. */
function serviceNotes({ config, notes }: ReadConfiguration): readonly Note[] {
  if (config === undefined) return notes;
  if (wouldServiceBeClosed(config)) return [...withoutNoKeyWarning(notes), CLOSED_SERVICE_NOTE];
  if (!unitProvidesKey()) return notes;
  const withoutKey = openGossipNotes(config);
  const others = notes.filter((note) => !withoutKey.some(({ code }) => isWarning(note, code)));
  return [...others, ...openGossipNotes(config, true)];
}

export const UNIT_STATE_DIR_NOTE =
  "Jobs need a state directory. The packaged service passes -state-dir=/var/lib/reeve; if you start the agent in another way, set 'state_dir'";

/** True if a flag in the packaged systemd unit resolves the error. A file may be staged anywhere before the service reads it. */
function isSuppliedByUnit({ code }: Diagnostic): boolean {
  return code === 'ERR_JOB_STATE_DIR';
}

export function isServiceFile(path: string): boolean {
  return resolve(path).startsWith('/etc/reeve/');
}

function ignoredInputNotes({ path, text, read }: SourceFile): readonly string[] {
  if (isYaml(path, text) || 'error' in read) return [];
  const lineAt = lineFinder(text);
  return ignoredInputIn(text).map((found) => `${path}:${lineAt(found.offset)}: ${found.text}`);
}

/** An unreadable template may still be installed, or be readable by the agent's user. */
async function templateErrors(
  specs: readonly RendererSpec[],
): Promise<Readonly<Record<'invalid' | 'unreadable', readonly CodedError[]>>> {
  const results = await Promise.allSettled(specs.map(prepareRenderer));
  const errors: CodedError[] = results.flatMap((result) =>
    result.status === 'rejected' ? [result.reason] : [],
  );
  const { invalid = [], unreadable = [] } = Object.groupBy(errors, ({ cause }) =>
    codeOf(cause) === 'ERR_TEMPLATE' ? 'invalid' : 'unreadable',
  );
  return { invalid, unreadable };
}

/** Sorts errors by file, then by line. Errors without a file come last. */
function byFile(diagnostics: readonly Diagnostic[], files: readonly SourceFile[]): readonly Diagnostic[] {
  const paths = new Set(files.map(({ path }) => path));
  const inFiles = [...paths].flatMap((path) =>
    inOrder(diagnostics.filter(({ place }) => place?.path === path)),
  );
  return [...inFiles, ...diagnostics.filter(({ place }) => place === undefined)];
}

/** Returns the errors that startup would report, each with the position of the key that causes the error. */
function startDiagnostics(config: AgentConfig): readonly Diagnostic[] {
  return startErrors(config).map(({ keys, error }) => {
    const origins = keys.flatMap((key) => config.merged.origins.get(key) ?? []);
    const origin = origins.find(({ source }) => source !== 'default');
    return {
      ...diagnosticOf(error),
      place: origin?.place,
      source: origin?.place === undefined ? origin?.at : undefined,
    };
  });
}
