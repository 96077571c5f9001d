import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { codeOf } from '../errors.ts';

/** The arguments with which `/bin/sh` runs a program. The shell interprets a script that has no `#!` line. */
export function throughShell(file: string, args: readonly string[]): string[] {
  return ['-c', 'exec "$0" "$@"', file, ...args];
}

/** Like `spawn`, but a script without `#!` also runs with a libuv after 1.52, which no longer falls back to `/bin/sh`. */
export function spawnProgram(file: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  try {
    return spawn(file, args, options);
  } catch (error) {
    if (codeOf(error) !== 'ENOEXEC') throw error;
    return spawn('/bin/sh', throughShell(file, args), options);
  }
}
