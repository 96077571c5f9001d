import { accessSync, constants, existsSync, lstatSync } from 'node:fs';
import { type FileHandle, open, rename } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { codeOf, systemText } from '../../system/errors.ts';
import {
  needsWritingInPlace,
  overwriteFile,
  removeIfThere,
  requireOwnContent,
} from '../../system/files/files.ts';
import { isPlanted, locate, type PinnedPath } from '../../system/files/safe-path.ts';
import { keepLabel } from '../../system/files/selinux.ts';

/** A new file is world-readable, because member names and addresses are not secret. Existing files keep their mode. */
const NEW_FILE_MODE = 0o644;

/**
 * The maximum number of bytes to read. If the file is larger, only the end of the file is read. A full member table
 * takes only a few megabytes.
 */
const MAX_READ_BYTES = 64 * 1024 * 1024;
const READ_CHUNK_BYTES = 64 * 1024;

/**
 * The flags for opening the snapshot: append, create a missing file, do not follow symlinks, and do not block on a
 * FIFO.
 */
const FLAGS =
  constants.O_RDWR | constants.O_APPEND | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const READ_FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/** The line-based file that stores a snapshot. Every error message names the file. */
export interface LineStore {
  /** The current file size in bytes. */
  readonly size: number;
  append(bytes: Uint8Array): Promise<void>;
  /** Replaces the whole content with `bytes`, atomically if possible. */
  replace(bytes: Uint8Array): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
  /** Keeps a stalled `replace` from changing the file, which another process may use from now on. */
  abandon?(): void;
}

/** A `LineStore` with what startup needs. `SnapshotDisk` describes the members. */
export interface SnapshotStore extends LineStore {
  readonly openError: string | undefined;
  read(take: (chunk: Uint8Array) => void): Promise<number>;
  truncate(size: number): Promise<void>;
}

/**
 * The error codes which show that the path can never be a snapshot file. Such a path is a configuration error and
 * prevents startup, as in Serf.
 */
const NO_FILE: ReadonlySet<string> = new Set(['EISDIR', 'ENOTDIR', 'ERR_FILE_KIND']);

/** True if the nearest existing ancestor of `path` is writable, so that missing directories could be created. */
function couldHoldFolders(path: string): boolean {
  let at = resolve(path);
  while (!existsSync(at)) at = dirname(at);
  try {
    accessSync(at, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Checks that `path` is usable as a snapshot file. Creates no file or directory.
 * @throws CodedError `ERR_SNAPSHOT` as `SnapshotDisk.open` does
 */
export function refuseNoSnapshot(path: string): void {
  if (path === '') return;
  try {
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (found?.isDirectory() === true) throw Object.assign(new Error(), { code: 'EISDIR' });
    if (found === undefined) accessSync(dirname(path));
  } catch (error) {
    if (isConfigError(path, error)) throw noSnapshot(path, error);
  }
}

function isConfigError(path: string, error: unknown): boolean {
  // Ignore a file that another user placed at this path, so that such a file cannot prevent the agent from starting.
  if (isPlanted(path)) return false;
  return NO_FILE.has(codeOf(error)) || (codeOf(error) === 'ENOENT' && couldHoldFolders(dirname(path)));
}

function noSnapshot(path: string, error: unknown): CodedError {
  const why = `Failed to setup snapshot: failed to open snapshot: ${text('open', path, error)}`;
  return new CodedError('ERR_SNAPSHOT', why, { cause: error });
}

/** The snapshot file on disk. Calls to the methods of this class must not overlap, except for `sync`. */
export class SnapshotDisk implements SnapshotStore {
  readonly #path: string;
  #mode = NEW_FILE_MODE;
  #handle: FileHandle | undefined;
  #size = 0;
  #openError: string | undefined;
  readonly #abandoned = new AbortController();

  /**
   * Opens or creates the file. If the disk is read-only or not mounted yet, opens the file for reading only, if that is
   * possible. In that case, `replace` creates the file later.
   * @throws CodedError `ERR_SNAPSHOT` in Serf's wording if the path cannot be a file
   */
  static async open(path: string): Promise<SnapshotDisk> {
    const disk = new SnapshotDisk(path);
    try {
      await disk.#open(FLAGS);
    } catch (error) {
      if (isConfigError(path, error)) throw noSnapshot(path, error);
      disk.#openError = `failed to open snapshot: ${text('open', path, error)}`;
      await disk.#open(READ_FLAGS).catch(() => {});
    }
    return disk;
  }

  private constructor(path: string) {
    this.#path = path;
  }

  /** The reason why the file is not open for writing yet. Undefined if the file is open for writing. */
  get openError(): string | undefined {
    return this.#openError;
  }

  async #open(flags: number): Promise<void> {
    using place = locate(this.#path);
    let handle: FileHandle | undefined;
    try {
      if (flags === FLAGS) await recover(place);
      handle = await open(place.at(), flags, NEW_FILE_MODE);
      const stats = await handle.stat();
      requireOwnContent(place, stats);
      await this.#handle?.close();
      this.#handle = handle;
      this.#mode = stats.mode & 0o777;
      this.#size = stats.size;
    } catch (error) {
      await handle?.close();
      throw error;
    }
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Passes the file's content to `take`. If the file is too large, skips the start of the file. Returns the number of
   * skipped bytes.
   */
  async read(take: (chunk: Uint8Array) => void): Promise<number> {
    const start = Math.max(0, this.#size - MAX_READ_BYTES);
    const handle = this.#handle;
    if (handle === undefined) return start;
    const buffer = Buffer.allocUnsafe(READ_CHUNK_BYTES);
    let at = start;
    while (at < this.#size) {
      const { bytesRead } = await this.#withErrorContext('read', () =>
        handle.read(buffer, 0, buffer.length, at),
      );
      if (bytesRead === 0) break;
      take(buffer.subarray(0, bytesRead));
      at += bytesRead;
    }
    return start;
  }

  async append(bytes: Uint8Array): Promise<void> {
    await this.#withErrorContext('write', () => this.#opened().appendFile(bytes));
    this.#size += bytes.length;
  }

  /** Cuts off everything after the first `size` bytes. */
  async truncate(size: number): Promise<void> {
    await this.#withErrorContext('truncate', () => this.#opened().truncate(size));
    this.#size = size;
  }

  async sync(): Promise<void> {
    await this.#withErrorContext('sync', () => this.#opened().sync());
  }

  async replace(bytes: Uint8Array): Promise<void> {
    // The path is resolved each time, because the directory may have been recreated.
    await this.#withErrorContext('write', async () => {
      using place = locate(this.#path);
      const known = lstatSync(place.at(), { throwIfNoEntry: false });
      try {
        // Check again, because the file may have been replaced. The rename must not overwrite a device file.
        if (known !== undefined) requireOwnContent(place, known);
        await this.#replaceViaTemp(place, bytes);
      } catch (error) {
        const mayOverwrite = needsWritingInPlace(error) || codeOf(error) === 'EISDIR';
        if (known === undefined || !mayOverwrite) throw error;
        await overwriteFile(place, bytes, known);
        if (this.#openError !== undefined) await this.#open(FLAGS);
        this.#openError = undefined;
        this.#size = bytes.length;
      }
    });
  }

  async close(): Promise<void> {
    await this.#withErrorContext('close', async () => this.#handle?.close());
  }

  abandon(): void {
    this.#abandoned.abort();
  }

  #opened(): FileHandle {
    if (this.#handle === undefined || this.#openError !== undefined)
      throw new Error('the snapshot file is not open for writing');
    return this.#handle;
  }

  /**
   * Writes the new content to PATH.compact, as Serf does, then renames that file to PATH. The snapshot is therefore
   * never missing.
   */
  async #replaceViaTemp(place: PinnedPath, bytes: Uint8Array): Promise<void> {
    const beside = compactPath(place);
    this.#abandoned.signal.throwIfAborted();
    await removeIfThere(beside);
    const fresh = await open(beside, FLAGS | constants.O_EXCL, this.#mode);
    try {
      await fresh.appendFile(bytes);
      await keepLabel(place.at(), fresh);
      await fresh.sync();
      this.#abandoned.signal.throwIfAborted();
      await rename(beside, place.at());
    } catch (error) {
      await fresh.close();
      if (!this.#abandoned.signal.aborted) await removeIfThere(beside);
      throw error;
    }
    const old = this.#handle;
    this.#handle = fresh;
    this.#openError = undefined;
    this.#size = bytes.length;
    await old?.close();
  }

  async #withErrorContext<T>(what: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      throw new Error(text(what, this.#path, error), { cause: error });
    }
  }
}

function compactPath(place: PinnedPath): string {
  return place.at(`${place.name}.compact`);
}

/**
 * Recovers the snapshot from PATH.compact. During compaction, Serf removes the old snapshot and then renames
 * PATH.compact. If Serf crashed between these two steps, only PATH.compact exists.
 */
async function recover(place: PinnedPath): Promise<void> {
  const isMissing = (at: string): boolean => lstatSync(at, { throwIfNoEntry: false }) === undefined;
  const compact = compactPath(place);
  if (isMissing(place.at()) && !isMissing(compact)) await rename(compact, place.at());
}

/** Formats a file error as Go prints it. */
function text(what: string, path: string, error: unknown): string {
  return `${what} ${path}: ${systemText(error)}`;
}
