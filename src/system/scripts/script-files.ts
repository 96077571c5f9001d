import type { Stats } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { writableByOthers } from '../safe-path.ts';
import { statsOf } from './script-diagnostics.ts';

/**
 * Checks whether another user could have changed the files that a command is about to run as root. A file is checked again
 * only when it has changed.
 */

/** Programs whose first argument is a script. */
const INTERPRETER = /^(?:(?:ba|da|k|z)?sh|python[\d.]*|perl|ruby|node|php)$/;
/** Where the first command of a shell's line ends. */
const COMMAND_END = /[;&|<>()\n]/;
/** What may stand in front of a program: `A=1`, `exec`. */
const BEFORE_PROGRAM = /^(?:[A-Za-z_]\w*=.*|exec)$/;
/** What a command calls so is its own, and not the agent's. */
const OWN_DESCRIPTOR = /^\/(?:dev\/(?:stdin|fd\/\d+)|proc\/self\/fd\/\d+)$/;

/** Whoever could change what root is about to run. */
interface Writers {
  readonly text: string;
  readonly isOwner: boolean;
}

/**
 * Refuses a command of root's agent whose program, or script, whoever comes by can change. What a shell finds on its `PATH`,
 * or starts later in its line, is not looked at. A file that belongs to another user runs: containers and checkouts often have
 * such files, and who named it could see whose it is.
 *
 * @param argv the program and its arguments; of `sh -c` the line itself is read
 * @param user who is to run it, when that is not the agent's user: his own files are his
 * @throws CodedError `ERR_SCRIPT_WRITERS` naming the file, who can change it, and what closes it
 */
export function refuseForeignProgram(argv: readonly string[], directory = '.', user?: number): void {
  const writers = writersOf(argv, directory, user).find(({ isOwner }) => !isOwner);
  if (writers === undefined) return;
  throw new CodedError('ERR_SCRIPT_WRITERS', writers.text);
}

/** Says of each program and script of a command of root's agent who could change it, those that are refused as well. */
export function foreignWriters(argv: readonly string[], directory = '.', user?: number): readonly string[] {
  return writersOf(argv, directory, user).map(({ text }) => text);
}

function writersOf(argv: readonly string[], directory: string, user?: number): readonly Writers[] {
  if (process.getuid?.() !== 0) return [];
  return filesRun(argv).flatMap((file) => writersOfFile(absolutePath(directory, file), user) ?? []);
}

/** The program, and the script that it reads, as far as a path names them. */
function filesRun(argv: readonly string[]): readonly string[] {
  const [shell = '', option, line = ''] = argv;
  return basename(shell) === 'sh' && option === '-c' ? filesOfLine(line) : filesOfWords(argv);
}

const filesOfLine = known((line) => filesOfWords((line.trim().split(COMMAND_END)[0] ?? '').split(/\s+/)));

function filesOfWords(words: readonly string[]): readonly string[] {
  const start = words.findIndex((word) => !BEFORE_PROGRAM.test(word));
  const [program = '', ...args] = words
    .slice(Math.max(0, start))
    .map((word) => word.replace(/^(['"])(.*)\1$/, '$2'));
  const script = INTERPRETER.test(basename(program)) ? args.find((word) => !word.startsWith('-')) : undefined;
  return [program, script ?? ''].filter((path) => path.includes('/') && !OWN_DESCRIPTOR.test(path));
}

/** The whole path of a file; as it is where the working directory has been removed. */
function absolutePath(directory: string, file: string): string {
  try {
    return resolve(directory, file);
  } catch {
    return file;
  }
}

const writersOfFile = remembered((path: string, user: number | undefined): Writers | undefined => {
  const found = writableByOthers(path, user);
  if (found === undefined) return undefined;
  const { who, remedy, isOwner } = found;
  const through = found.path === path ? '' : ` through '${found.path}'`;
  const text = isOwner
    ? `'${path}' runs as root, and ${who} can change it${through}; if he should not, ${remedy}`
    : `'${path}' is not run as root, because ${who} can change it${through}; ${remedy}`;
  return { text, isOwner };
});

/** More files than handlers name; with more of them all are looked at anew. */
const MAX_CACHED_FILES = 256;

/** Works out what follows from a text alone, once for each. */
function known<T>(read: (text: string) => T): (text: string) => T {
  const answers = new Map<string, T>();
  return (text) => {
    const before = answers.get(text);
    if (before !== undefined) return before;
    if (answers.size >= MAX_CACHED_FILES) answers.clear();
    const answer = read(text);
    answers.set(text, answer);
    return answer;
  };
}

/** Answers as before while neither the file nor what its directory holds has changed; undefined for no file. */
function remembered<T>(
  inspect: (path: string, user?: number) => T,
): (path: string, user?: number) => T | undefined {
  const answers = new Map<string, { readonly state: string; readonly answer: T }>();
  return (path, user) => {
    const file = statsOf(path);
    const folder = statsOf(dirname(path));
    if (file === undefined || folder === undefined) return undefined;
    const state = `${user} ${stateOf(file)} ${stateOf(folder)}`;
    const before = answers.get(path);
    if (before?.state === state) return before.answer;
    if (answers.size >= MAX_CACHED_FILES) answers.clear();
    const answer = inspect(path, user);
    answers.set(path, { state, answer });
    return answer;
  };
}

function stateOf({ dev, ino, ctimeMs }: Stats): string {
  return `${dev}:${ino}:${ctimeMs}`;
}
