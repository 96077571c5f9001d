import { accessSync, constants, lstatSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { type FileState, isSameFile, makePrivateDirectory, readState } from '../../../system/files/files.ts';
import { isTrustedUser, locate, type PinnedPath } from '../../../system/files/safe-path.ts';

export const MAX_FILE_BYTES = 64 << 20;

/**
 * A renderer's file and its hidden helper files. The directories are held open, so that an attacker cannot redirect
 * writes by moving a directory or replacing a directory with a symlink.
 */
export interface Target extends Disposable {
  /** The target's path with all symlinks resolved. This path is shown in messages and passed to commands. */
  readonly path: string;
  /** The path of the staged file, as passed to commands. */
  readonly stagedPath: string;
  readonly place: PinnedPath;
  /**
   * The location of the helper files. These files are next to the target, unless the target's directory is
   * not writable.
   */
  readonly helpers: PinnedPath;
  /**
   * The path of the target file itself. This path and the paths in the following fields are valid only in this process.
   */
  readonly file: string;
  readonly staged: string;
  /** The path of the backup of the last good version. The backup exists until the new version is verified. */
  readonly old: string;
  /** The path of the backup (`old`), as passed to commands. */
  readonly oldPath: string;
  /**
   * The path of a marker file. The marker is created when the new version is installed, and removed when that version
   * is verified.
   */
  readonly pending: string;
  /** The record of the workers that have not loaded the file. */
  readonly workers: string;
  /** The journal, which holds the old and the new content during an in-place write. */
  readonly journal: string;
  /** The lock file, held by the process that writes the target. */
  readonly lock: string;
  /** Closes the directories. The paths are invalid afterwards. */
  [Symbol.dispose](): void;
}

/**
 * Resolves the path of a target, which need not exist yet. Follows a symlink only if root or the agent's user owns the
 * symlink.
 * @param spare a directory for the helper files, which is created on demand. This directory is used if the
 * target's directory is not writable, for example in a sandbox that allows writing to only one file in
 * `/etc`.
 * @throws CodedError `ERR_RENDER_TARGET`
 */
export async function openTarget(target: string, spare?: string): Promise<Target> {
  using directories = new DisposableStack();
  const place = directories.use(reported(target, () => locate(target)));
  const known = lstatSync(place.at(), { throwIfNoEntry: false });
  if (known !== undefined && !known.isFile()) throw targetError(target, 'it is not a regular file');
  const isBeside = spare === undefined || isWritable(place);
  const helpers = isBeside ? place : directories.use(await madeDirectory(spare));
  const nameOf = (what: string): string => `.${place.name}.reeve-${what}`;
  const helper = (what: string): string => helpers.at(nameOf(what));
  const opened = directories.move();
  return {
    path: place.path,
    stagedPath: join(helpers.directory, nameOf('new')),
    place,
    helpers,
    file: place.at(),
    staged: helper('new'),
    old: helper('old'),
    oldPath: join(helpers.directory, nameOf('old')),
    pending: helper('pending'),
    workers: helper('workers'),
    journal: helper('journal'),
    lock: helper('lock'),
    [Symbol.dispose]: () => opened.dispose(),
  };
}

/** Opens a target for the duration of the callback. */
export async function withTarget<T>(
  target: string,
  spare: string | undefined,
  work: (target: Target) => Promise<T> | T,
): Promise<T> {
  using opened = await openTarget(target, spare);
  return await work(opened);
}

/**
 * Throws if helper files cannot be written, because a render needs a staged file or a journal. Also throws for a
 * missing file that could only be written in place.
 *
 * @throws CodedError `ERR_RENDER_TARGET` with the two possible fixes
 */
export function requireHelpers({ path, file, place, helpers }: Target): void {
  if (helpers !== place && !isThere(file)) {
    throw targetError(
      path,
      `it does not exist and cannot be created in ${place.directory}; create an empty file at this path and make it writable by the agent's user, or give that user write access to ${place.directory}. If the agent runs in a sandbox, restart the agent after you create the file`,
    );
  }
  if (isWritable(helpers)) return;
  const fixes =
    helpers === place
      ? "give the agent's user write access to that directory, or set 'state_dir' so that the agent can keep a journal in the state directory and overwrite the file in place"
      : "give the agent's user write access to 'state_dir', which stores the journal for in-place writes";
  throw targetError(
    path,
    `${helpers.directory} is not writable, so a new version cannot be staged and checked; ${fixes}`,
  );
}

/**
 * Reads the target. Returns undefined if the target does not exist.
 * @throws CodedError `ERR_RENDER_TARGET`
 */
export function readTarget({ path, place }: Target): FileState | undefined {
  return reported(path, () => readState(place, place.name, MAX_FILE_BYTES));
}

/** True if the file was modified, replaced or removed since it was read. */
export function isChangedSince({ file }: Target, before: FileState | undefined): boolean {
  const now = lstatSync(file, { throwIfNoEntry: false });
  if (now === undefined || before === undefined) return now !== before?.stats;
  const { stats } = before;
  return !isSameFile(now, stats) || now.size !== stats.size || now.mtimeMs !== stats.mtimeMs;
}

/** Returns a key made of the device and inode, which identifies a file even if its content changes. */
export function fileOf({ dev, ino }: Stats): string {
  return `${dev} ${ino}`;
}

export function identityOf(stats: Stats): string {
  return `${fileOf(stats)} ${stats.size} ${stats.mtimeMs}`;
}

export function isThere(at: string): boolean {
  return lstatSync(at, { throwIfNoEntry: false }) !== undefined;
}

/**
 * True if a trusted marker or journal exists at this path. A file that belongs to another user is ignored and replaced.
 */
export function isOurs(at: string): boolean {
  const stats = lstatSync(at, { throwIfNoEntry: false });
  return stats !== undefined && isTrustedUser(stats.uid);
}

export function targetError(path: string, error: unknown): CodedError {
  return new CodedError('ERR_RENDER_TARGET', `${path}: ${messageOf(error)}`, { cause: error });
}

function reported<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw targetError(path, error);
  }
}

function isWritable(place: PinnedPath): boolean {
  try {
    accessSync(place.at('.'), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

async function madeDirectory(directory: string): Promise<PinnedPath> {
  try {
    await makePrivateDirectory(directory);
    return locate(join(directory, 'helper'));
  } catch (error) {
    throw targetError(directory, error);
  }
}
