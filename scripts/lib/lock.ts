import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { codeOf } from '../../src/system/errors.ts';

const RETRY_MS = 100;
const WAIT_NOTICE_MS = 3_000;
const TIMEOUT_MS = 10 * 60_000;

/** True while a process with this id exists, whoever owns it. */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return codeOf(error) === 'EPERM';
  }
}

/** Returns the PID in a lock file: undefined if the file is missing, or NaN if the PID is not written yet. */
function holderOf(path: string): number | undefined {
  try {
    return Number.parseInt(readFileSync(path, 'utf8'), 10);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/**
 * Runs `work` while holding an exclusive lock file, so that builds or installs can safely be started from two terminals
 * at once. If the process that holds the lock has died, the lock is taken over.
 */
export async function withLock<T>(path: string, work: () => Promise<T>): Promise<T> {
  mkdirSync(dirname(path), { recursive: true });
  const began = Date.now();
  let hasWarned = false;
  for (;;) {
    try {
      writeFileSync(path, `${process.pid}\n`, { flag: 'wx' });
      break;
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error;
    }
    const holder = holderOf(path);
    if (holder !== undefined && Number.isInteger(holder) && !isRunning(holder)) rmSync(path, { force: true });
    else {
      const waitedMs = Date.now() - began;
      if (waitedMs > TIMEOUT_MS) throw new Error(`${path} is still held by process ${holder}`);
      if (waitedMs > WAIT_NOTICE_MS && !hasWarned) {
        hasWarned = true;
        process.stderr.write(`Waiting for process ${holder}, which holds the lock ${path}...\n`);
      }
      await pause(RETRY_MS);
    }
  }
  try {
    return await work();
  } finally {
    rmSync(path, { force: true });
  }
}
