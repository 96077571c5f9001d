import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  type Stats,
  statSync,
  unlinkSync,
} from 'node:fs';
import { CodedError } from '../base/errors.ts';
import { codeOf } from './errors.ts';
import { removeIfThere, writeAll } from './files.ts';
import { runProgram } from './programs.ts';
import { isTrustedUser } from './safe-path.ts';

/**
 * Locks of the kernel. They end with the process that has them, however it ends, and know no process ids, which come round
 * again and differ between containers. Node.js cannot ask for one, but flock(1) locks the very descriptor it inherits, and
 * the lock stays when flock is gone. Only the agent's user can open the file, so no other user can hold it.
 */

/** Somebody who puts a file of his own in the lock's place again and again is not waited for longer. */
const MAX_REMOVALS = 16;
const PRIVATE_MODE = 0o600;
/** What flock(1) says of a lock that another process has. */
const IS_LOCKED = 1;

/** Nothing can be made there; the directory itself is locked then. */
const CANNOT_CREATE_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EROFS']);

export interface Lock {
  release(): void;
}

/**
 * Locks a file, which is there as long as the lock is.
 *
 * @param waitMs how long to wait while another process has it
 * @returns undefined when it stays locked
 * @throws CodedError `ERR_LOCK_PROGRAM` where there is no flock; otherwise the system's error
 */
export async function lockFile(path: string, directory: string, waitMs: number): Promise<Lock | undefined> {
  const until = performance.now() + waitMs;
  for (;;) {
    const { descriptor, isFile } = openLock(path, directory);
    let isKept = false;
    try {
      if (!(await flock(descriptor, until - performance.now()))) return undefined;
      // The holder before has removed the file by now, and a new one may be locked by another process.
      isKept = !isFile || isStillThere(path, descriptor);
      if (!isKept) continue;
      if (isFile) writeHolder(descriptor);
      return { release: () => release(descriptor, isFile ? path : undefined) };
    } finally {
      if (!isKept) closeSync(descriptor);
    }
  }
}

/** The process that says it has a lock: for messages only. */
export function holderOf(path: string): number | undefined {
  try {
    const pid = Number.parseInt(readFileSync(path, 'utf8'), 10);
    return pid > 0 ? pid : undefined;
  } catch {
    return undefined;
  }
}

function openLock(path: string, directory: string): { descriptor: number; isFile: boolean } {
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  try {
    for (let removals = 0; removals < MAX_REMOVALS; removals += 1) {
      const known = lstatSync(path, { throwIfNoEntry: false });
      if (known !== undefined && !isOurs(known)) removeIfThere(path);
      const descriptor = openSync(path, flags, PRIVATE_MODE);
      const stats = fstatSync(descriptor);
      if (isOurs(stats)) {
        // A script of root's may have made it with flock(1), for everybody to open.
        if (isOpen(stats)) fchmodSync(descriptor, PRIVATE_MODE);
        return { descriptor, isFile: true };
      }
      closeSync(descriptor);
    }
    throw new CodedError('ERR_FOREIGN_LINK', `another user keeps putting a file at ${path}`);
  } catch (error) {
    if (!CANNOT_CREATE_CODES.has(codeOf(error))) throw error;
    return { descriptor: openSync(directory, constants.O_RDONLY), isFile: false };
  }
}

/** Not one that another user has put there, in a directory where he can: neither his own file nor a second name of root's. */
function isOurs(stats: Stats): boolean {
  return stats.isFile() && isTrustedUser(stats.uid) && (stats.nlink === 1 || !isOpen(stats));
}

function isOpen({ mode }: Stats): boolean {
  return (mode & 0o077) !== 0;
}

function isStillThere(path: string, descriptor: number): boolean {
  const { ino, dev } = fstatSync(descriptor);
  const now = statSync(path, { throwIfNoEntry: false });
  return now?.ino === ino && now.dev === dev;
}

function writeHolder(descriptor: number): void {
  try {
    // A second name may be the first one of another file.
    if (fstatSync(descriptor).nlink !== 1) return;
    writeAll(descriptor, Buffer.from(`${process.pid}\n`.padEnd(12)), 0);
  } catch {
    // On a full disk messages cannot name the holder. The lock holds all the same.
  }
}

/** Removes the file while it is still locked: a process that opened it before finds it gone, and begins again. */
function release(descriptor: number, path: string | undefined): void {
  try {
    if (path !== undefined && isStillThere(path, descriptor)) unlinkSync(path);
  } catch {
    // A file left behind is not locked.
  }
  closeSync(descriptor);
}

/** Resolves with false when another process has the lock for longer than `waitMs`. */
async function flock(descriptor: number, waitMs: number): Promise<boolean> {
  const { exit, stderr } = await runProgram({
    // Not every flock can count the seconds itself.
    argv: ['flock', '-x', ...(waitMs > 0 ? [] : ['-n']), '3'],
    env: process.env,
    timeoutMs: Math.max(waitMs, 10_000),
    keepBytes: 200,
    descriptors: [descriptor],
  });
  if (exit.type === 'error') {
    throw new CodedError('ERR_LOCK_PROGRAM', `cannot run flock (package util-linux): ${exit.message}`);
  }
  if (exit.type === 'signal' || exit.code <= IS_LOCKED) return exit.type === 'code' && exit.code === 0;
  throw new CodedError('ERR_LOCK_PROGRAM', `this file system has no locks: ${stderr.trim()}`);
}
