// Creates anonymous pipes with a helper shell, because Node.js cannot create a pipe.

import { spawn } from 'node:child_process';
import { closeSync, openSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { tryOr } from '../../base/try-or.ts';
import { requireSpawnDescriptors } from './descriptors.ts';
import { type OpenFile, openFiles } from './open-files.ts';

/**
 * Linux's flag for a descriptor that names a file without reading or writing the file. Node does not export
 * this flag.
 */
const O_PATH = 0o10000000;
const MAKE_TIMEOUT_MS = 5_000;
/** Each run uses up one pipe, and starting the shell that creates pipes costs as much as a run. */
export const PIPES_PER_SHELL = 24;

/**
 * A shell script that holds new pipes, prints its PID, and runs until its input ends. Each level of `nest` gets a pipe
 * from a here-document, and the shell keeps those of the outer levels open. A shell that uses files for here-documents,
 * as bash did before 5.1, gets six pipes from pipelines instead, which take twelve more processes. If `/proc` is missing,
 * the script exits immediately. The script uses only shell builtins, so it does not depend on PATH.
 */
const HOLDER = `exec 3>&1
hold() { read pid rest < /proc/self/stat && echo $pid >&3 && read line; exit; }
nest() { { [ -p /proc/self/fd/4 ] && read line <&4 && if [ $1 = 1 ]; then hold; else nest $(($1 - 1)); fi; } 4<<END

END
}
nest ${PIPES_PER_SHELL}
{ { { { { { hold
} 4>&1 | read end; } 5>&1 | read end; } 6>&1 | read end; } 7>&1 | read end; } 8>&1 | read end; } 9>&1 | read end`;

/**
 * Starts a shell that creates pipes, and opens the shell's descriptors through `/proc`. Returns one O_PATH descriptor
 * for each pipe.
 */
export function makePipes(shell = '/bin/sh'): Promise<number[]> {
  return new Promise((resolve, reject) => {
    if (process.platform !== 'linux')
      throw new Error(`creating pipes is not supported on ${process.platform}`);
    requireSpawnDescriptors();
    const holder = spawn(shell, ['-c', HOLDER], {
      stdio: ['pipe', 'pipe', 'ignore'],
      env: {},
      timeout: MAKE_TIMEOUT_MS,
    });
    holder.once('error', reject);
    // Without free descriptors, the child has no streams, whatever its type declares.
    if (holder.pid === undefined) return;
    let stdoutText = '';
    let pipes: number[] = [];
    holder.stdout.on('data', (chunk: Buffer) => {
      stdoutText += chunk.toString('latin1');
      const pid = /^(\d+)\n/.exec(stdoutText)?.[1];
      if (pid === undefined || pipes.length > 0) return;
      try {
        pipes = openHeld(Number(pid));
      } catch (error) {
        reject(error);
      }
      holder.stdin.end();
    });
    holder.stdin.on('error', () => {});
    // Wait for the shell to exit. Until then, the shell also has the pipes open for reading.
    holder.once('close', () => {
      if (pipes.length > 0) resolve(pipes);
      else reject(new Error('the helper shell did not create the pipes'));
    });
  });
}

function openHeld(pid: number): number[] {
  const held = openFiles(pid).filter((file) => file.name.startsWith('pipe:') && !isInherited(file));
  // The shell may hold one pipe on several descriptors.
  const pathByName = new Map(held.map(({ name, at }) => [name, at]));
  const pipes: number[] = [];
  try {
    for (const path of pathByName.values()) pipes.push(openSync(path, O_PATH));
    return pipes;
  } catch (error) {
    for (const fd of pipes) closeSync(fd);
    throw error;
  }
}

/** True for a descriptor that this process has inherited from its parent, and has passed on to the shell. */
function isInherited({ at, name }: OpenFile): boolean {
  return tryOr(() => readlinkSync(`/proc/self/fd/${basename(at)}`), '') === name;
}
