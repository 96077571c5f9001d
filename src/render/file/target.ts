import { accessSync, constants, lstatSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { CodedError, messageOf } from '../../base/errors.ts';
import { type FileState, isSameFile, makePrivateDirectory, readState } from '../../system/files.ts';
import { isTrustedUser, locate, type PinnedPath } from '../../system/safe-path.ts';

/** No file that a template writes to is larger than this. */
const MAX_FILE_BYTES = 64 << 20;

/**
 * A renderer's file, and the hidden helper files beside it. Their directories are kept open, so that nobody can redirect us
 * by moving them or putting links in their place.
 */
export interface Target {
  /** The real path after all links, for people and for commands. */
  readonly path: string;
  /** The new version until it is swapped in, for commands. */
  readonly stagedPath: string;
  readonly place: PinnedPath;
  /** Where the helpers are: beside the file, or elsewhere where nothing can be put beside it. */
  readonly helpers: PinnedPath;
  /** The file itself. This path and those below work in this process only. */
  readonly file: string;
  readonly staged: string;
  /** The last version known to be good, while a newer one is not yet verified. */
  readonly old: string;
  /** The same for commands. */
  readonly oldPath: string;
  /** There from the swap until the new version is verified. */
  readonly pending: string;
  /** Both versions, while one is written over the other in place. */
  readonly journal: string;
  /** Held by whoever writes the file. */
  readonly lock: string;
  /** Closes the directories. The paths are useless afterwards. */
  close(): void;
}

/**
 * Follows the links of a target, even if the file does not exist yet. Only links of root and the agent's user are followed.
 *
 * @param spare a directory for the helpers if the target's own is not writable, as in a sandbox that opens a single file of
 * `/etc`. It is made when needed
 * @throws CodedError `ERR_RENDER_TARGET`
 */
export function openTarget(target: string, spare?: string): Target {
  const place = reported(target, () => locate(target));
  try {
    const known = lstatSync(place.at(), { throwIfNoEntry: false });
    if (known !== undefined && !known.isFile()) throw targetError(target, 'it is no regular file');
    const isBeside = spare === undefined || isWritable(place);
    const helpers = isBeside ? place : reported(spare, () => madeDirectory(spare));
    const nameOf = (what: string): string => `.${place.name}.reeve-${what}`;
    const helper = (what: string): string => helpers.at(nameOf(what));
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
      journal: helper('journal'),
      lock: helper('lock'),
      close: () => {
        place.close();
        if (!isBeside) helpers.close();
      },
    };
  } catch (error) {
    place.close();
    throw error;
  }
}

/** Works with a target that is open for that long. */
export async function withTarget<T>(
  target: string,
  spare: string | undefined,
  work: (target: Target) => Promise<T> | T,
): Promise<T> {
  const opened = openTarget(target, spare);
  try {
    return await work(opened);
  } finally {
    opened.close();
  }
}

/**
 * Refuses to begin if no helper can be written, because then there is no place for a staged version or a journal. Also
 * refuses a missing file that could only be written in place.
 *
 * @throws CodedError `ERR_RENDER_TARGET` with the two ways out
 */
export function requireHelpers({ path, file, place, helpers }: Target): void {
  if (helpers !== place && !isThere(file)) {
    throw targetError(
      path,
      `it is not there, and nothing can be made in ${place.directory}; make it empty and let the agent's user write it (a sandboxed agent is started again then), or let that user write in ${place.directory}`,
    );
  }
  if (isWritable(helpers)) return;
  const fixes =
    helpers === place
      ? "let the agent's user write there, or give the agent a 'state_dir', so that the file is written in place from a journal there"
      : "let the agent's user write in its 'state_dir', where the journal belongs";
  throw targetError(
    path,
    `nothing can be written in ${helpers.directory}, so a new version has no place to be checked; ${fixes}`,
  );
}

/**
 * The file as it is, or undefined when there is none.
 *
 * @throws CodedError `ERR_RENDER_TARGET`
 */
export function readTarget({ path, place }: Target): FileState | undefined {
  return reported(path, () => readState(place, place.name, MAX_FILE_BYTES));
}

/** True when the file is not the one that was read: another content, another file, or none. */
export function isChangedSince({ file }: Target, before: FileState | undefined): boolean {
  const now = lstatSync(file, { throwIfNoEntry: false });
  if (now === undefined || before === undefined) return now !== before?.stats;
  const { stats } = before;
  return !isSameFile(now, stats) || now.size !== stats.size || now.mtimeMs !== stats.mtimeMs;
}

/** Names a file, whatever its content. */
export function fileOf({ dev, ino }: Stats): string {
  return `${dev} ${ino}`;
}

/** Names one version of a file. */
export function identityOf(stats: Stats): string {
  return `${fileOf(stats)} ${stats.size} ${stats.mtimeMs}`;
}

export function isThere(at: string): boolean {
  return lstatSync(at, { throwIfNoEntry: false }) !== undefined;
}

/** Whether there is a mark or a journal of ours. Those of other users do not count, and are replaced. */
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

function madeDirectory(directory: string): PinnedPath {
  makePrivateDirectory(directory);
  return locate(join(directory, 'helper'));
}
