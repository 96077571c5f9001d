// Kernel file locks. A lock is released whenever the process that holds the lock exits, even after a crash.
// Locks do not depend on PIDs, which are reused and differ between containers. Node.js cannot take a kernel
// file lock. The agent therefore passes a descriptor to flock(1), and flock locks that descriptor. The lock
// persists after flock exits. Only the agent's user can open the lock file, so no other user can hold the
// lock.

import { constants, existsSync, fstatSync, lstatSync, readFileSync, type Stats, statSync } from 'node:fs';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { CodedError } from '../../base/errors.ts';
import { codeOf } from '../errors.ts';
import { runProgram } from '../programs/run-program.ts';
import { within } from '../timers.ts';
import type { Slots } from './disk-slots.ts';
import { removeIfThere } from './files.ts';
import { writeAll } from './new-file.ts';
import { isTrustedUser } from './safe-path.ts';

/** The maximum number of retries if another user keeps planting a file at the lock's path. */
const MAX_REMOVALS = 16;
const PRIVATE_MODE = 0o600;
/** The exit code of flock(1) when another process holds the lock. */
const IS_LOCKED = 1;

/**
 * Error codes which mean that the lock file cannot be created. After one of these errors, the directory is locked
 * instead of a file.
 */
const CANNOT_CREATE_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EROFS']);

export interface Lock {
  /**
   * Never rejects.
   * @param maxWaitMs how long each of the two steps, removing and closing the file, waits for a stalled disk
   */
  release(maxWaitMs?: number): Promise<void>;
}

/**
 * Takes a lock. The lock file exists only while the lock is held.
 *
 * @param waitMs how long to wait while another process holds the lock
 * @param inSlot runs the steps that write to the disk
 * @returns undefined if the wait times out
 * @throws CodedError `ERR_LOCK_PROGRAM` if flock is not installed; otherwise a system error
 */
export async function lockFile(
  path: string,
  directory: string,
  waitMs: number,
  inSlot: Slots = (work) => work(),
): Promise<Lock | undefined> {
  const until = performance.now() + waitMs;
  for (;;) {
    const { file, isFile } = await inSlot(() => openLock(path, directory));
    let isKept = false;
    try {
      if (!(await flock(file.fd, until - performance.now()))) return undefined;
      // The previous holder of the lock may have removed the lock file by now. Another process may then have created
      // and locked a new file.
      isKept = !isFile || isStillThere(path, file.fd);
      if (!isKept) continue;
      if (isFile) await inSlot(() => writeHolder(file));
      return {
        release: (ms = Number.POSITIVE_INFINITY) =>
          inSlot(() => release(file, isFile ? path : undefined, ms)),
      };
    } finally {
      if (!isKept) await file.close();
    }
  }
}

export function hasFlock(): boolean {
  return (process.env['PATH'] ?? '/usr/bin:/bin').split(':').some((folder) => existsSync(`${folder}/flock`));
}

/** Returns the PID recorded in a lock file. Use this PID only in messages. */
export function holderOf(path: string): number | undefined {
  try {
    const pid = Number.parseInt(readFileSync(path, 'utf8'), 10);
    return pid > 0 ? pid : undefined;
  } catch {
    return undefined;
  }
}

async function openLock(path: string, directory: string): Promise<{ file: FileHandle; isFile: boolean }> {
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  try {
    for (let removals = 0; removals < MAX_REMOVALS; removals += 1) {
      const known = lstatSync(path, { throwIfNoEntry: false });
      if (known !== undefined && !isOurs(known)) await removeIfThere(path);
      const file = await open(path, flags, PRIVATE_MODE);
      const stats = fstatSync(file.fd);
      if (isOurs(stats)) {
        // A script that ran flock(1) as root may have created a world-readable lock file. Make it private.
        if (isOpen(stats)) await file.chmod(PRIVATE_MODE);
        return { file, isFile: true };
      }
      await file.close();
    }
    throw new CodedError(
      'ERR_FOREIGN_LINK',
      `cannot create the lock file ${path}: another user keeps creating a file at that path`,
    );
  } catch (error) {
    if (!CANNOT_CREATE_CODES.has(codeOf(error))) throw error;
    return { file: await open(directory, constants.O_RDONLY), isFile: false };
  }
}

/**
 * True unless another user planted the file. A planted file either belongs to that user or is a hard link to one of
 * root's files.
 */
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

async function writeHolder(file: FileHandle): Promise<void> {
  try {
    // Do not write the PID if the file has a second hard link, because the file may not be a lock file at all.
    if (fstatSync(file.fd).nlink !== 1) return;
    await writeAll(file, Buffer.from(`${process.pid}\n`.padEnd(12)));
  } catch {
    // Ignore a failure to write the PID, for example on a full disk. The PID is used only in messages, and the lock
    // works without the PID.
  }
}

/**
 * Removes the lock file and then releases the lock. A process that is waiting for the lock notices that the file is
 * gone, and retries.
 */
async function release(file: FileHandle, path: string | undefined, maxWaitMs: number): Promise<void> {
  try {
    if (path !== undefined && isStillThere(path, file.fd)) await within(maxWaitMs, unlink(path));
  } catch {
    // A leftover file is harmless, because it is no longer locked.
  }
  await within(maxWaitMs, file.close()).catch(() => undefined);
}

/** Locks the descriptor. Resolves with false if another process holds the lock for longer than `waitMs`. */
async function flock(descriptor: number, waitMs: number): Promise<boolean> {
  const { exit, stderr } = await runProgram({
    // Not every flock implementation supports a timeout.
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
  throw new CodedError('ERR_LOCK_PROGRAM', `this file system does not support locks: ${stderr.trim()}`);
}
