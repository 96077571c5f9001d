import { closeSync, constants, openSync, readSync, type Stats, statSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';

/**
 * Why a script that is there does not run. The system says "not found" of one whose interpreter is missing, and a line that
 * ends in CR LF names an interpreter that nobody has.
 */

/** Where a program is looked for: what it is started with. */
export interface ProgramSearch {
  readonly directory?: string | undefined;
  readonly path?: string | undefined;
}

/** Enough for the first line, and to see how lines end. */
const HEAD_BYTES = 4096;
const RUN_BITS = 0o111;
/** Exit codes of a shell that found a program and could not run it, or found none. */
const NOT_RUN = [126, 127];

/** What is wrong with a file that should be run, in a sentence that ends with what to do; undefined where nothing is seen. */
export function diagnoseScript(file: string, search: ProgramSearch = {}): string | undefined {
  const found = find(file, search);
  if (found === undefined) return undefined;
  const { path, stats } = found;
  if (stats.isDirectory()) return `'${path}' is a directory`;
  if (!stats.isFile()) return undefined;
  return lineEnds(path) ?? (stats.mode & RUN_BITS ? missingInterpreter(path) : notExecutable(path));
}

/**
 * The same for a shell's command line that failed: the mistake is in one of the files it names. Without the right to run
 * a file is only to blame where the shell says that it could not run one.
 */
export function diagnoseCommand(line: string, code: number, search: ProgramSearch = {}): string | undefined {
  if (code === 0) return undefined;
  for (const word of wordsOf(line)) {
    const found = word.includes('/') ? find(word, search) : undefined;
    if (!found?.stats.isFile()) continue;
    const problem = NOT_RUN.includes(code) ? diagnoseScript(word, search) : lineEnds(found.path);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** The words of a shell's line, without what stands between them. */
function wordsOf(line: string): string[] {
  return line.split(/[\s;&|<>()'"`=]+/).filter((word) => word !== '');
}

interface Found {
  readonly path: string;
  readonly stats: Stats;
}

/** The file that a word of a command means; undefined when there is none. */
function find(file: string, { directory = '.', path = '' }: ProgramSearch): Found | undefined {
  const folders = file.includes('/') ? [isAbsolute(file) ? '' : directory] : path.split(':');
  for (const folder of folders) {
    const full = folder === '' || folder === '.' ? file : join(folder, file);
    const stats = statsOf(full);
    if (stats !== undefined) return { path: full, stats };
  }
  return undefined;
}

/**
 * What a path leads to; undefined where that cannot be seen. A word of a command may only look like a path, and a `PATH` may
 * name directories of others: what is wrong with them is for the shell to say.
 */
export function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

function notExecutable(path: string): string {
  return `'${path}' is not executable: chmod +x ${path}`;
}

function lineEnds(path: string): string | undefined {
  const text = headOf(path);
  if (text.includes('\0') || !text.includes('\r\n')) return undefined;
  return `the lines of '${path}' end in CR LF, as on Windows: sed -i 's/\\r$//' ${path}`;
}

function missingInterpreter(path: string): string | undefined {
  const interpreter = /^#!\s*(\S+)/.exec(headOf(path))?.[1];
  if (interpreter === undefined || statsOf(interpreter) !== undefined) return undefined;
  return `'${path}' asks for the interpreter '${interpreter}', which does not exist`;
}

/**
 * The beginning of a file; empty for one that cannot be read. Pipes and devices are never opened: what is read from them is
 * missing for others, and some begin to act.
 */
function headOf(path: string): string {
  if (statsOf(path)?.isFile() !== true) return '';
  const head = Buffer.alloc(HEAD_BYTES);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    return head.toString('latin1', 0, readSync(descriptor, head));
  } catch {
    return '';
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
