// Safely rewrites a file that other processes may read or update concurrently.

import { spawnSync } from 'node:child_process';
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';

const LOCK_WAIT_SECONDS = 30;
const NEW_FILE_MODE = 0o644;
/** Errors that prevent replacement by rename: a bind mount, or no permission to create or chown a file. */
const IN_PLACE_CODES = ['EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS'];

/** Resolves symlinks. Returns the path unchanged if the file does not exist yet. */
export function realFile(path) {
  try {
    return realpathSync(path);
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
    return join(realpathSync(dirname(path)), basename(path));
  }
}

/** Reads one character per byte, so unmanaged content is written back unchanged. Undefined if the file is missing. */
export function readBytes(path) {
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  }
}

/**
 * Runs `work` while no other run for the same file does. The kernel's lock sits on a hidden file beside it, which only this
 * user can open, and ends with this process, however that ends.
 */
export async function withLock(path, work) {
  for (;;) {
    const [lockPath, file] = openLock(path);
    try {
      lock(file, path);
      // The previous holder removed this lock file, and another process may have locked a new one.
      if (statSync(lockPath, { throwIfNoEntry: false })?.ino !== fstatSync(file).ino) continue;
      try {
        return await work();
      } finally {
        if (lockPath !== dirname(path)) rmSync(lockPath, { force: true });
      }
    } finally {
      closeSync(file);
    }
  }
}

/** If no lock file can be created, the directory itself is locked. */
function openLock(path) {
  const lockPath = join(dirname(path), `.${basename(path)}.reeve-lock`);
  const known = lstatSync(lockPath, { throwIfNoEntry: false });
  // In a shared directory, another user may have created the lock file in order to hold the lock.
  if (known !== undefined && known.uid !== 0 && known.uid !== process.getuid()) rmSync(lockPath);
  try {
    return [lockPath, openSync(lockPath, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600)];
  } catch (error) {
    if (!IN_PLACE_CODES.includes(error.code)) throw error;
    return [dirname(path), openSync(dirname(path), 'r')];
  }
}

function lock(file, path) {
  // flock(1) locks descriptor 3, which this process keeps open, so the lock persists after flock exits.
  const { error, status } = spawnSync('flock', ['-w', String(LOCK_WAIT_SECONDS), '3'], {
    stdio: ['ignore', 'inherit', 'inherit', file],
  });
  if (error !== undefined) throw new Error(`cannot run flock (package util-linux): ${error.message}`);
  if (status !== 0) throw new Error(`${path} stayed locked for ${LOCK_WAIT_SECONDS} seconds`);
}

/** Returns the staging path for a new version. It is in the same directory, so the rename is atomic. */
export function stagePath(path) {
  return join(dirname(path), `.${basename(path)}.reeve-new`);
}

/** Writes the new version beside the file, with the file's mode, owner and SELinux label, and makes it durable. */
export function stage(path, text) {
  const staged = stagePath(path);
  rmSync(staged, { force: true });
  const known = statSync(path, { throwIfNoEntry: false });
  const file = openSync(staged, 'wx', 0o600);
  try {
    writeFileSync(file, text, 'latin1');
    // This fails harmlessly without SELinux, and for a new file.
    spawnSync('chcon', [`--reference=${path}`, '/dev/fd/3'], { stdio: ['ignore', 'ignore', 'ignore', file] });
    if (known !== undefined) fchownSync(file, known.uid, known.gid);
    fchmodSync(file, known === undefined ? NEW_FILE_MODE : known.mode & 0o7777);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  return staged;
}

/** Replaces the file's content: by renaming, or in place where a rename is impossible. Call it under the lock. */
export function replaceFile(path, text) {
  try {
    renameSync(stage(path, text), path);
  } catch (error) {
    rmSync(stagePath(path), { force: true });
    if (!IN_PLACE_CODES.includes(error.code)) throw error;
    writeInPlace(path, text);
  }
}

/** Writes once and then truncates, so the content before the first changed byte stays intact. */
function writeInPlace(path, text) {
  const bytes = Buffer.from(text, 'latin1');
  const file = openSync(path, 'r+');
  try {
    for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at, bytes.length - at, at);
    ftruncateSync(file, bytes.length);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
