import { randomUUID } from 'node:crypto';
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  type Stats,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { asBuffer } from '../base/bytes.ts';
import { CodedError } from '../base/errors.ts';
import { makeDirectories } from '../base/make-directories.ts';
import { codeOf } from './errors.ts';
import { isTrustedUser, locate, type PinnedPath, refuseUntrustedPath } from './safe-path.ts';

/**
 * Writing files so that a crash, a full disk or another user leaves the old content or the new, never half of one and
 * never somebody else's file. Everything is done through descriptors that were opened without following a link.
 */

/** Only the owner reads what the agent keeps: it may hold keys. */
const PRIVATE_MODE = 0o600;

/** Somebody else may put a file of any size where the agent reads. The largest it writes holds two versions of a rendered file. */
const MAX_FILE_BYTES = 1 << 28;
/** Keys and tags need a few hundred bytes each. */
const MAX_SMALL_FILE_BYTES = 1 << 20;

/** Where a new file cannot be put beside the old one or moved over it: a mounted file, a directory of others. */
const NO_RENAME: ReadonlySet<string> = new Set(['EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS']);

/** Opening a pipe or a device in the file's place must not block. */
const SAFE_OPEN_FLAGS = constants.O_NOFOLLOW | constants.O_NONBLOCK;
export const SAFE_READ_FLAGS = constants.O_RDONLY | SAFE_OPEN_FLAGS;

/** A file as it was read, with what shows whether it was changed since. */
export interface FileState {
  readonly bytes: Buffer;
  readonly stats: Stats;
}

/** False where one of them was not there. */
export function isSameFile(a: Stats | undefined, b: Stats | undefined): boolean {
  return a !== undefined && a.ino === b?.ino && a.dev === b.dev;
}

/** True for an error that says: this file can only be written over. */
export function needsWritingInPlace(error: unknown): boolean {
  return NO_RENAME.has(codeOf(error));
}

/**
 * Replaces a file atomically and durably. The mode of an existing file stays unless `mode` is given, and its owner stays,
 * except where somebody could have put his own file there to be given a secret. A new one is for its owner alone. Where it
 * cannot be renamed over, as a file that a container mounts, it is written in place. Throws the system's error, or one of
 * `locate`; the old content is whole then.
 */
export function replaceFile(path: string, content: string | Uint8Array, mode?: number): void {
  const place = locate(path);
  try {
    const bytes = typeof content === 'string' ? Buffer.from(content) : asBuffer(content);
    const known = lstatSync(place.at(), { throwIfNoEntry: false });
    if (known !== undefined) requireFile(known);
    const wanted = mode ?? (known === undefined ? PRIVATE_MODE : known.mode & 0o777);
    const isTrap = known !== undefined && mode === PRIVATE_MODE && isForeign(place, known);
    const owner = isTrap ? {} : { uid: known?.uid, gid: known?.gid };
    try {
      replaceIn(place, place.name, bytes, { mode: wanted, ...owner });
    } catch (error) {
      if (known === undefined || isTrap || !needsWritingInPlace(error)) throw error;
      overwriteFile(place, bytes, known, mode);
    }
  } finally {
    place.close();
  }
}

/** Somebody else may have put it there, and reads what is written to it. */
function isForeign(place: PinnedPath, { uid }: Stats): boolean {
  return place.isShared && !isTrustedUser(uid);
}

/**
 * Opens a file that only the agent's user reads, to write at its end; makes it where there is none. Otherwise as `locate`.
 *
 * @throws CodedError `ERR_FOREIGN_LINK` for a file that another user could have put there, `ERR_FILE_KIND` for what is no file
 */
export async function openToAppend(path: string): Promise<FileHandle> {
  const place = locate(path);
  let file: FileHandle | undefined;
  try {
    file = await open(
      place.at(),
      constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | SAFE_OPEN_FLAGS,
      PRIVATE_MODE,
    );
    const stats = await file.stat();
    requireOwnContent(place, stats);
    if (!isForeign(place, stats)) return file;
    throw new CodedError('ERR_FOREIGN_LINK', `${place.path} belongs to another user`);
  } catch (error) {
    await file?.close();
    throw error;
  } finally {
    place.close();
  }
}

/** Replaces a file in a directory by renaming another one over it. */
export function replaceIn(place: PinnedPath, name: string, bytes: Uint8Array, attributes: Attributes): void {
  const beside = place.at(`${name}.${process.pid}.tmp`);
  removeIfThere(beside);
  try {
    writeNewFile(beside, bytes, attributes);
    renameSync(beside, place.at(name));
  } catch (error) {
    removeIfThere(beside);
    throw error;
  }
  syncDirectory(place);
}

export interface Attributes {
  readonly mode: number;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

/** Writes a file that is not there yet and makes it durable; throws when anything stands there, a link too. */
export function writeNewFile(at: string, bytes: Uint8Array, { mode, uid, gid }: Attributes): void {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
  const file = openSync(at, flags, PRIVATE_MODE);
  try {
    writeAll(file, bytes);
    if (uid !== undefined && gid !== undefined) setOwner(file, uid, gid);
    fchmodSync(file, mode);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** An ordinary user's agent cannot give files away, and need not: what it replaces was mostly its own. */
function setOwner(file: number, uid: number, gid: number): void {
  const made = fstatSync(file);
  if (made.uid === uid && made.gid === gid) return;
  try {
    fchownSync(file, uid, gid);
  } catch (error) {
    if (codeOf(error) !== 'EPERM') throw error;
  }
}

/**
 * Writes over a file that is there, from the front to the back, and cuts it last: what is in front of the first changed
 * byte is never disturbed. When that fails, as on a full disk, the old content is put back, which has its room already.
 *
 * @param known the file that was looked at: whoever can put another one in its place must not be given what is written
 */
export function overwriteFile(place: PinnedPath, bytes: Uint8Array, known?: Stats, mode?: number): void {
  const file = openExisting(place, constants.O_RDWR);
  try {
    if (!isSameFile(fstatSync(file), known)) throw new Error('somebody else has just replaced it');
    const before = readFileSync(file);
    try {
      writeOver(file, bytes);
    } catch (error) {
      writeOver(file, before);
      throw error;
    }
    if (mode !== undefined && (fstatSync(file).mode & 0o777) !== mode) fchmodSync(file, mode);
  } finally {
    closeSync(file);
  }
}

function writeOver(file: number, bytes: Uint8Array): void {
  writeAll(file, bytes, 0);
  ftruncateSync(file, bytes.length);
  fsyncSync(file);
}

/** Writes every byte, or throws: the system may take a part of them and call that a success. */
export function writeAll(file: number, bytes: Uint8Array, from?: number): void {
  for (let at = 0; at < bytes.length; ) {
    const written = writeSync(file, bytes, at, bytes.length - at, from === undefined ? null : from + at);
    if (written === 0) throw Object.assign(new Error('nothing was written'), { code: 'ENOSPC' });
    at += written;
  }
}

/**
 * The file of this name, or undefined if it does not exist. Fails as `locate`, `readState` and `refuseUntrustedPath` do,
 * because an agent running as root acts on what it reads here.
 */
export function readFile(path: string, limit = MAX_SMALL_FILE_BYTES): FileState | undefined {
  let place: PinnedPath | undefined;
  try {
    place = locate(path);
    const found = readState(place, place.name, limit);
    if (found !== undefined) refuseUntrustedPath(place.path);
    return found;
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  } finally {
    place?.close();
  }
}

/**
 * The file at a place, or undefined when there is none.
 *
 * @throws CodedError `ERR_FILE_KIND` for a directory, a pipe, or a file larger than `limit` bytes
 */
export function readState(
  place: PinnedPath,
  name = place.name,
  limit = MAX_FILE_BYTES,
): FileState | undefined {
  let file: number;
  try {
    file = openSync(place.at(name), SAFE_READ_FLAGS);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
  try {
    const stats = fstatSync(file);
    requireFile(stats);
    if (stats.size > limit) throw new CodedError('ERR_FILE_KIND', `larger than ${limit} bytes`);
    return { stats, bytes: readFileSync(file) };
  } finally {
    closeSync(file);
  }
}

function openExisting(place: PinnedPath, flags: number): number {
  const file = openSync(place.at(), flags | SAFE_OPEN_FLAGS);
  try {
    requireOwnContent(place, fstatSync(file));
    return file;
  } catch (error) {
    closeSync(file);
    throw error;
  }
}

/**
 * Where others can make names, one with a second name may be root's own file, linked there to be written to.
 *
 * @throws CodedError `ERR_FOREIGN_LINK`, or `ERR_FILE_KIND` for what is no file
 */
export function requireOwnContent(place: PinnedPath, stats: Stats): void {
  requireFile(stats);
  if (!place.isShared || stats.nlink === 1) return;
  throw new CodedError(
    'ERR_FOREIGN_LINK',
    `${place.path} has a second name, and other users write in its directory: it may be a file of somebody else, so it is not written to`,
  );
}

function requireFile(stats: Stats): void {
  if (!stats.isFile()) throw new CodedError('ERR_FILE_KIND', 'not a regular file');
}

/**
 * Makes a directory that only the agent's user enters, and those above it that are missing. Throws the system's error, or one
 * of `locate`.
 */
export function makePrivateDirectory(path: string): void {
  makeDirectories(path, (each) => {
    const place = locate(each);
    try {
      mkdirSync(place.at(), { mode: 0o700 });
    } finally {
      place.close();
    }
  });
}

/** Makes renames and removals in a directory durable, where the file system can. */
export function syncDirectory(place: PinnedPath): void {
  try {
    const directory = openSync(place.at('.'), constants.O_RDONLY);
    try {
      fsyncSync(directory);
    } finally {
      closeSync(directory);
    }
  } catch {
    // Some file systems cannot; then a power cut may undo a rename, which leaves the old file whole.
  }
}

/** Takes away what somebody else has put in the agent's place. It may be of worth to him, so it keeps its content. */
export function moveAside(at: string): void {
  renameSync(at, `${at}.${randomUUID()}`);
}

/** Removes a file of the agent's. A directory, which somebody has put in its place, is moved aside. */
export function removeIfThere(at: string): void {
  try {
    unlinkSync(at);
  } catch (error) {
    if (codeOf(error) === 'EISDIR') moveAside(at);
    else if (codeOf(error) !== 'ENOENT') throw error;
  }
}
