import { existsSync } from 'node:fs';
import { bytesOfText } from '../../base/bytes.ts';
import { messageOf } from '../../base/errors.ts';
import { codeOf } from '../errors.ts';
import type { PipeOwner } from '../programs/pipes.ts';
import { diagnoseScript } from '../programs/script-diagnostics.ts';
import { refuseForeignProgram } from '../programs/script-files.ts';
import type { ProgramEnvironment } from './environment.ts';
import type { NamedProgram, ProgramUser } from './spec.ts';

/** A program to start in its own process group. The program inherits only what is specified here. */
export interface SpawnSpec {
  readonly file: string;
  readonly args: readonly string[];
  /** The program's working directory. Defaults to the agent's. */
  readonly directory?: string | undefined;
  readonly environment: ProgramEnvironment;
  /**
   * The user that runs the program. Not set if the program runs as the agent's user. This user must be able to open
   * `/dev/stdout` and similar paths.
   */
  readonly owner?: PipeOwner | undefined;
  /** True if stdout and stderr are separate streams. Otherwise they share one stream, in order of arrival. */
  readonly hasSeparateStderr: boolean;
}

/** Matches the lone surrogates that stand for non-UTF-8 bytes (base/bytes.ts). The `u` flag excludes valid pairs. */
const NOT_UTF8 = /[\udc80-\udcff]/u;
const SHELL_NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;

/**
 * Describes how to start a Serf handler script: one shell command, with stdout and stderr combined.
 *
 * @throws CodedError `ERR_SCRIPT_WRITERS`
 */
export function scriptLaunch(script: string, environment: ProgramEnvironment): SpawnSpec {
  refuseForeignProgram(['/bin/sh', '-c', script]);
  const exports = rawVariables(environment);
  // If variables must be exported, a wrapper shell exports them and then replaces itself with `/bin/sh -c`.
  // The script text is passed on unchanged.
  const args = exports === '' ? ['-c', script] : ['-c', `${exports}exec /bin/sh -c "$0"`, script];
  return { file: '/bin/sh', args, environment, hasSeparateStderr: false };
}

/**
 * Builds shell commands that export variables whose values are not UTF-8, such as a Latin-1 tag. Serf passes such bytes
 * unchanged, but Node.js encodes the environment as UTF-8. The commands temporarily append an underscore to each value,
 * so that the shell does not strip a trailing newline.
 */
function rawVariables(variables: ProgramEnvironment): string {
  let lines = '';
  for (const name in variables) {
    const value = variables[name] ?? '';
    if (!NOT_UTF8.test(value) || !SHELL_NAME.test(name)) continue;
    const octal = [...bytesOfText(value)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
    lines += `${name}=$(printf '${octal}_'); export ${name}="\${${name}%_}"; `;
  }
  return lines;
}

/**
 * Describes how to start a named handler.
 *
 * @throws CodedError `ERR_SCRIPT_WRITERS`
 */
export function namedProgramLaunch(
  spec: Pick<NamedProgram, 'command' | 'user' | 'directory'>,
  environment: ProgramEnvironment,
): SpawnSpec {
  const { command, directory } = spec;
  const user = spec.user === undefined || isAgent(spec.user) ? undefined : spec.user;
  refuseForeignProgram(command, directory, user?.uid);
  const [file = '', ...args] = user === undefined ? command : [...asUser(user), ...command];
  return { file, args, directory, environment, owner: user, hasSeparateStderr: true };
}

function isAgent(user: ProgramUser): boolean {
  return process.getuid?.() === user.uid && process.getgid?.() === user.gid;
}

/**
 * Returns the `setpriv` command prefix that runs a program as this user. `setpriv` keeps the user's supplementary
 * groups. The `uid` option of Node.js would drop those groups.
 */
function asUser({ uid, gid }: ProgramUser): readonly string[] {
  return ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--init-groups', '--'];
}

/**
 * Describes why a program could not be started. ENOENT can mean that either the program or the working directory is
 * missing.
 */
export function launchFailure({ file, directory, environment }: SpawnSpec, error: unknown): string {
  if (directory !== undefined && !existsSync(directory)) return `directory '${directory}' does not exist`;
  const diagnosis = diagnoseScript(file, { directory, path: environment['PATH'] });
  if (diagnosis !== undefined) return diagnosis;
  return codeOf(error) === 'ENOENT' ? `program '${file}' not found` : messageOf(error);
}
