import { asBuffer } from '../../base/bytes.ts';
import type { HandlerEnvironment } from '../input/environment.ts';
import type { Launch } from './launch.ts';

/** What a launcher is told to run. */

/** The shell copies itself to write more than this into a pipe. */
const MAX_INPUT_BYTES = 4_096;
/** What any pipe takes at once. */
const MAX_JOB_BYTES = 32_768;
/** Ends the input of a script, which never has it. One byte: dash loses one of a line that only begins like this end. */
const INPUT_END = '\x04';
/** After the input: its end, and the shell's report. */
const TAIL = Buffer.from(`${INPUT_END}\nprintf '\\0%s\\0' $?\n`);
const NEWLINE = 0x0a;
const SHELL_NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;
/** What asks for the shell itself: its process, its options, its lines. */
const OF_THE_SHELL = /\$(?:\{#?)?[$-]|LINENO|\/proc\//;
/** Commands that read more of a script, that show or change what a shell is, or that mean something else in a function. */
const OWN_COMMANDS =
  /(?:^|[\s;&|()`])(?:\.|alias|command|eval|exec|hash|jobs|local|return|set|times|trap|type|unset)(?![\w./=-])/;
/** What goes on in another line. */
const MORE_LINES = /\n|<<|\\$/;
/** A name or a path, with words and redirections that change nothing in the shell that reads them. */
const ONE_COMMAND = /^[\w./-]+(?:[ \t](?:[^;&|(){}`]|(?<=>)&\d\b)*)?$/;
/** Commands of dash that change or end the shell that runs them. */
const CHANGES_THE_SHELL =
  /^(?:bg|break|cd|chdir|continue|exit|export|fg|getopts|kill|read|readonly|shift|ulimit|umask|unalias|wait)\b/;

/** What a shell changes by itself. */
const VOLATILE_NAMES = ['SHLVL', '_'];

/** A launch, taken apart for a launcher. */
export interface ShellLine {
  readonly script: string;
  /** Of the launcher itself, and so of all its scripts. */
  readonly environment: HandlerEnvironment['lasting'];
  /** Equal where one launcher can serve both, as far as the environment goes. */
  readonly key: string;
  /** Assignments in the shell's words, for one run. */
  readonly variables: string;
  readonly directory: string | undefined;
  readonly apart: boolean;
}

/** Undefined for what no launcher serves: programs without a shell, other users, odd variables. */
export function shellLine(launch: Launch): ShellLine | undefined {
  const { file, args, directory, environment, owner, apart, asksForParent } = launch;
  const [option, script, ...more] = args;
  if (file !== '/bin/sh' || option !== '-c' || script === undefined || more.length > 0) return undefined;
  if (owner !== undefined || asksForParent) return undefined;
  const { lasting, key, assignments } = lastingPart(environment.lasting);
  let variables = assignments;
  for (const name in environment.variables) {
    if (!SHELL_NAME.test(name)) return undefined;
    variables += assignment(name, environment.variables[name] ?? '');
  }
  return { script, environment: lasting, key, variables, directory, apart };
}

interface LastingPart {
  readonly lasting: HandlerEnvironment['lasting'];
  readonly key: string;
  /** Of what a launcher cannot keep for its scripts. */
  readonly assignments: string;
}

const lastingParts = new WeakMap<HandlerEnvironment['lasting'], LastingPart>();

function lastingPart(environment: HandlerEnvironment['lasting']): LastingPart {
  const known = lastingParts.get(environment);
  if (known !== undefined) return known;
  const lasting: Record<string, string> = {};
  let key = '';
  let assignments = '';
  for (const name in environment) {
    const value = environment[name] ?? '';
    if (VOLATILE_NAMES.includes(name)) assignments += assignment(name, value);
    else {
      lasting[name] = value;
      key += `\0${name}=${value}`;
    }
  }
  const part = { lasting, key, assignments };
  lastingParts.set(environment, part);
  return part;
}

function assignment(name: string, value: string): string {
  return `${name}=${quoted(value)} `;
}

/** Who runs a script: a new shell, a copy of the launcher for half of that, or the launcher itself for next to nothing. */
export type Shell = 'new' | 'copy' | 'launcher';

/** The cheapest shell that no word of a line could tell from a new one. Its syntax has to be right. */
export function cheapestShell(script: string): Shell {
  const unquoted = script.replace(/['"\\]/g, '');
  if (MORE_LINES.test(script) || OF_THE_SHELL.test(script) || OWN_COMMANDS.test(unquoted)) return 'new';
  // The launcher's `$?` is that of its own last command: 0, as in a new shell.
  return ONE_COMMAND.test(script) && !CHANGES_THE_SHELL.test(script) ? 'launcher' : 'copy';
}

/** Where a job goes to. */
export interface JobTarget {
  /** Names of the pipes for stdout, and where they are kept apart, stderr. */
  readonly outputs: readonly string[];
  readonly shell: Shell;
}

/**
 * The command that runs a script. The launcher's stderr stays free for what it has to say of another shell, so that one opens
 * the script's by its own first words. In `eval` lines are counted anew, for messages; for the `exit` a copy waits for a
 * program, whose signal it tells.
 */
function commandOf(
  { script, variables, apart }: ShellLine,
  { outputs: [output, errors], shell }: JobTarget,
): string {
  const defined = (body: string): string => `eval ${quoted(`reeve_run() ${body}`)}; ${variables}reeve_run`;
  // Without `hash -r` it would not see a program that was put earlier on the PATH since.
  if (shell === 'launcher')
    return `hash -r; ${defined(`{ ${script}\n}`)} >${output} 2>${apart ? errors : '&1'}`;
  const line = `exec ${apart ? '2>&3 3>&-' : '2>&1'}; ${script}`;
  const start = shell === 'copy' ? defined(`(${line}\nexit)`) : `${variables}/bin/sh -c ${quoted(line)}`;
  return `${start} >${output}${apart ? ` 3>${errors}` : ''}`;
}

/** The lines that run a script once; undefined for what does not fit into them. */
export function jobOf(line: ShellLine, input: Uint8Array, target: JobTarget): Buffer | undefined {
  const head = `${commandOf(line, target)} <<'${INPUT_END}'\n`;
  const job = Buffer.concat([Buffer.from(head), input, TAIL]);
  const isText = input.length === 0 || (input.at(-1) === NEWLINE && !asBuffer(input).includes(INPUT_END));
  const fits = input.length <= MAX_INPUT_BYTES && job.length <= MAX_JOB_BYTES;
  return isText && fits && !job.includes(0) ? job : undefined;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
