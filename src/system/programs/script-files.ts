// Before a command runs as root, checks whether another user could have changed the files that the command runs. A file
// is checked again only when it has changed.

import type { Stats } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { writableByOthers } from '../files/safe-path.ts';
import { statsOf } from './script-diagnostics.ts';

/** Programs whose first argument is a script. */
export const INTERPRETER = /^(?:(?:ba|da|k|z)?sh|python[\d.]*|perl|ruby|node|php)$/;
const COMMAND_END = /[;&|<>()\n]/;
/** Matches the words that may precede the program in a shell command, such as `A=1` and `exec`. */
const BEFORE_PROGRAM = /^(?:[A-Za-z_]\w*=.*|exec)$/;
/**
 * Matches paths such as `/dev/stdin`. The agent cannot check these paths, because such a path refers to a
 * different file in each process.
 */
const OWN_DESCRIPTOR = /^\/(?:dev\/(?:stdin|fd\/\d+)|proc\/self\/fd\/\d+)$/;

/** The users who could modify a file that root is about to run. */
interface Writers {
  readonly text: string;
  readonly isOwner: boolean;
}

/**
 * When running as root, rejects a command if arbitrary users can modify the command's program or script. A
 * program is not checked if it is found through `PATH`, or if it is not the first program in a shell command
 * line. A file that belongs to another user is allowed. Such files are common in containers and checkouts,
 * and the operator who configured the command could see who owns the file.
 * @param argv the program and its arguments. For `sh -c`, the command string is inspected.
 * @param user the user who will run the command, if that user is not the agent's user. That user's own files
 * are trusted.
 * @throws CodedError `ERR_SCRIPT_WRITERS` naming the file, the users who can modify the file, and the fix
 */
export function refuseForeignProgram(argv: readonly string[], directory = '.', user?: number): void {
  const writers = writersOf(argv, directory, user).find(({ isOwner }) => !isOwner);
  if (writers === undefined) return;
  throw new CodedError('ERR_SCRIPT_WRITERS', writers.text);
}

/**
 * Describes which other users could modify each program and script of a command. Applies only if the agent runs as
 * root. The description is produced even for a command that is rejected.
 */
export function foreignWriters(argv: readonly string[], directory = '.', user?: number): readonly string[] {
  return writersOf(argv, directory, user).map(({ text }) => text);
}

function writersOf(argv: readonly string[], directory: string, user?: number): readonly Writers[] {
  if (process.getuid?.() !== 0) return [];
  return filesRun(argv).flatMap((file) => writersOfFile(absolutePath(directory, file), user) ?? []);
}

/**
 * Returns the program of a command and the script that the program runs. A program or script is included only
 * if the command gives its path.
 */
export function filesRun(argv: readonly string[]): readonly string[] {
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

/** Returns the absolute path of a file. If the working directory has been removed, returns the given path unchanged. */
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
    ? `'${path}' runs as root, and ${who} can change the file${through}; if that access is not intended, ${remedy}`
    : `'${path}' is not run as root, because ${who} can change the file${through}; ${remedy}`;
  return { text, isOwner };
});

/** The cache is cleared when it holds more files than this limit. Handlers normally stay below the limit. */
const MAX_CACHED_FILES = 256;

/** Memoizes a pure function of a string. */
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

/**
 * Wraps `inspect` with a cache. The result for a file is reused until the file or the entries of its directory change.
 * The wrapper returns undefined if the file does not exist.
 */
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
