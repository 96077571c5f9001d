// Resolves paths in a way that is safe against symlink attacks. The agent usually runs as root, and its files may be in
// directories that other users own. Such a user could replace one of the files with a symlink to `/etc/shadow`. A
// symlink is therefore followed only if no user except root and the agent's user could have created the
// symlink. The resolved directory is then held open, and the files in that directory are accessed through the
// descriptor. Renaming a parent directory later cannot redirect that access.

import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  type Stats,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { codeOf, systemText } from '../errors.ts';

/**
 * Linux's flag for a descriptor that names a file or directory without opening it for reading or writing.
 * Node.js does not export this flag.
 */
export const O_PATH = 0o10000000;

/** True if open descriptors can be accessed through `/proc`. Otherwise a directory's ordinary path is used. */
export const HAS_DESCRIPTOR_NAMES = existsSync('/proc/self/fd');

const DIRECTORY_FLAGS =
  constants.O_DIRECTORY | constants.O_NOFOLLOW | (HAS_DESCRIPTOR_NAMES ? O_PATH : constants.O_RDONLY);

/** The maximum number of symlinks followed in one path, as in the Linux kernel. */
const MAX_SYMLINKS = 40;

const GROUP_WRITES = 0o020;
const OTHERS_WRITE = 0o002;
const STICKY = 0o1000;

/** A file name together with an open descriptor of its directory, so that the path cannot be redirected. */
export interface PinnedPath extends Disposable {
  /** The path with all symlinks resolved. This path is used in messages and passed to other programs. */
  readonly path: string;
  readonly directory: string;
  readonly name: string;
  /** True if other users can create entries in the directory, such as a hard link to a file elsewhere. */
  readonly isShared: boolean;
  /**
   * Returns the path by which this process accesses the file, or another file in the same directory. Open that path
   * without following symlinks.
   */
  at(name?: string): string;
  /** Closes the directory. `at` is invalid afterwards. */
  close(): void;
}

interface Held {
  readonly descriptor: number;
  readonly path: string;
  /**
   * True if this directory's entries that belong to root or the agent's user can be trusted, because no other user
   * could have created or moved those entries.
   */
  readonly isTrusted: boolean;
  readonly isShared: boolean;
}

/**
 * Opens the directory of a file; the file itself need not exist. Throws a system error if a directory is missing.
 *
 * @param onForeignLink if set, a symlink that another user could have created is followed and reported to this callback
 * @throws CodedError `ERR_FOREIGN_LINK` if the path uses such a symlink and `onForeignLink` is not set
 */
export function locate(path: string, onForeignLink?: (link: string) => void): PinnedPath {
  const names = namesOf(resolve(path));
  let held = hold('/', '/', true);
  try {
    for (let links = 0; links <= MAX_SYMLINKS;) {
      const name = names.shift();
      if (name === undefined) throw new CodedError('ERR_FILE_KIND', 'is a directory');
      const link = linkAt(held, name, onForeignLink);
      if (link !== undefined) {
        links += 1;
        names.unshift(...namesOf(link));
        if (link.startsWith('/')) held = moveTo(held, hold('/', '/', true));
      } else if (names.length > 0 || name === '..') {
        held = moveTo(held, hold(pathIn(held, name), resolve(held.path, name), held.isTrusted));
      } else return pinnedPathOf(held, name);
    }
    throw new CodedError('ERR_FILE_KIND', `more than ${MAX_SYMLINKS} levels of symlinks`);
  } catch (error) {
    closeSync(held.descriptor);
    throw error;
  }
}

function pinnedPathOf(held: Held, name: string): PinnedPath {
  return {
    path: resolve(held.path, name),
    directory: held.path,
    name,
    isShared: held.isShared,
    at: (other = name) => pathIn(held, other),
    close: () => closeSync(held.descriptor),
    [Symbol.dispose]: () => closeSync(held.descriptor),
  };
}

function namesOf(path: string): string[] {
  return path.split('/').filter((name) => name !== '' && name !== '.');
}

function pathIn({ descriptor, path }: Pick<Held, 'descriptor' | 'path'>, name: string): string {
  return HAS_DESCRIPTOR_NAMES ? `/proc/self/fd/${descriptor}/${name}` : resolve(path, name);
}

function moveTo(from: Held, to: Held): Held {
  closeSync(from.descriptor);
  return to;
}

function hold(at: string, path: string, isBelowTrusted: boolean): Held {
  const descriptor = openDirectory(at, path);
  const { uid, gid, mode } = fstatSync(descriptor);
  const othersWrite = isOpenToWriters(pathIn({ descriptor, path }, '.'), { mode, gid });
  const isOwn = isBelowTrusted && isTrustedUser(uid);
  return {
    descriptor,
    path,
    isTrusted: isOwn && (!othersWrite || isSticky({ mode })),
    isShared: !isOwn || othersWrite,
  };
}

/** Opens a directory. On failure, throws a system error that names `path` instead of the descriptor path. */
function openDirectory(at: string, path: string): number {
  try {
    return openSync(at, DIRECTORY_FLAGS);
  } catch (error) {
    const code = codeOf(error);
    const text = code === 'ENOENT' ? `${path} does not exist` : `${path}: ${systemText(error)}`;
    throw Object.assign(new Error(text, { cause: error }), { code });
  }
}

/** The target of a symlink; undefined if the entry is missing or is not a symlink. */
function linkAt(held: Held, name: string, onForeign?: (link: string) => void): string | undefined {
  if (name === '..') return undefined;
  const at = pathIn(held, name);
  const found = lstatSync(at, { throwIfNoEntry: false });
  if (found?.isSymbolicLink() !== true) return undefined;
  if (held.isTrusted && isTrustedUser(found.uid)) return readlinkSync(at);
  const link = resolve(held.path, name);
  if (onForeign !== undefined) {
    onForeign(link);
    return readlinkSync(at);
  }
  throw new CodedError(
    'ERR_FOREIGN_LINK',
    `${link} is a symlink that another user could have created, so the symlink is not followed: use the path of its target, or move the symlink to a directory that only root and the agent's user can write to`,
  );
}

/** A path through which another user can modify or replace a file. */
export interface WritableByOthers {
  readonly path: string;
  readonly who: string;
  /** The advice that an error message gives for fixing the problem. */
  readonly remedy: string;
  /**
   * True if the other user has write access as the path's owner, which may be intended. False if arbitrary users have
   * write access.
   */
  readonly isOwner: boolean;
}

/**
 * Checks whether a user other than root and the agent's user can modify the file, a symlink to the file, or a parent
 * directory. Returns the modifiable path, or undefined if no such path exists. A path that arbitrary users
 * can write takes precedence over a path that merely belongs to another user. Throws a system error if the
 * file does not exist.
 * @param user an additional trusted user, such as the user who will run the file
 */
export function writableByOthers(path: string, user?: number): WritableByOthers | undefined {
  const traversed: string[] = [];
  const place = locate(path, (link) => traversed.push(link));
  place.close();
  const found = [place.path, ...traversed].flatMap((way) => writersAbove(way, user) ?? []);
  return found.find(({ isOwner }) => !isOwner) ?? found[0];
}

/**
 * Rejects a path that arbitrary users could have written or planted. Applies only if the agent runs as root. Throws a
 * system error if the path does not exist.
 * @throws CodedError `ERR_FOREIGN_WRITER` with the command that fixes the problem
 */
export function refuseUntrustedPath(path: string): void {
  if (process.getuid?.() !== 0) return;
  const found = writableByOthers(path);
  if (found?.isOwner !== false) return;
  const how = found.path === path ? 'it' : `it through '${found.path}'`;
  throw new CodedError('ERR_FOREIGN_WRITER', `${found.who} can change ${how}; ${found.remedy}`);
}

/** True if the agent runs as root and another user has created this entry in a world-writable directory. */
export function isPlanted(path: string): boolean {
  if (process.getuid?.() !== 0) return false;
  try {
    return !isTrustedUser(lstatSync(path).uid) && isLikeTmp(dirname(path));
  } catch {
    // The path does not exist or cannot exist.
    return false;
  }
}

function writersAbove(path: string, user: number | undefined): WritableByOthers | undefined {
  let owned: WritableByOthers | undefined;
  for (let at = path; ; at = dirname(at)) {
    const stats = lstatSync(at);
    const { uid, gid, mode } = stats;
    if (!isTrustedUser(uid) && uid !== user && uid !== userOfSudo()) {
      // In a directory like /tmp, the owner is not trusted, because any user could have created the entry first.
      const isOwner = !isLikeTmp(dirname(at));
      const chown = stats.isSymbolicLink() ? 'chown -h' : 'chown';
      const found = { path: at, who: `user ${uid}`, remedy: `run: ${chown} root ${at}`, isOwner };
      if (!isOwner) return found;
      owned ??= found;
    }
    const isWorldWritable = (mode & OTHERS_WRITE) !== 0;
    const isClosed =
      stats.isSymbolicLink() ||
      (stats.isDirectory() && (isSticky(stats) || isWritableOnlyByEmptyGroup(stats)));
    // Group write access is harmless if the gid equals the owner's uid, which indicates the owner's private group.
    if (!isClosed && isOpenToWriters(at, stats) && (isWorldWritable || gid !== uid)) {
      const who = isWorldWritable ? 'every user' : `group ${gid}`;
      return { path: at, who, remedy: `run: chmod go-w ${at}`, isOwner: false };
    }
    if (at === dirname(at)) return owned;
  }
}

/** The user who started this agent with `sudo`, and who can therefore already run anything as root. */
function userOfSudo(): number | undefined {
  const user = process.env['SUDO_UID'];
  return user === undefined ? undefined : Number(user);
}

function isLikeTmp(directory: string): boolean {
  const stats = lstatSync(directory);
  return isSticky(stats) && (stats.mode & OTHERS_WRITE) !== 0 && isOpenToWriters(directory, stats);
}

/** True if other users can write to the file or create entries in the directory. */
export function isOpenToWriters(path: string, { mode, gid }: Pick<Stats, 'mode' | 'gid'>): boolean {
  const isWritableByOthers = (mode & OTHERS_WRITE) !== 0 || ((mode & GROUP_WRITES) !== 0 && !isOwnGroup(gid));
  return isWritableByOthers && !isReadOnly(path);
}

/**
 * True if the path is mounted read-only for the whole system or container. The path's mode is then irrelevant.
 * Kubernetes mounts configuration this way, with mode 0777. A systemd sandbox does not count, because the
 * sandbox makes the path read-only only for the agent.
 */
function isReadOnly(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return codeOf(error) === 'EROFS' && !isInSandbox();
  }
}

/**
 * True if this process runs in a systemd sandbox. A sandbox is assumed if this process and PID 1 have different mounts,
 * or if their mounts cannot be compared. Always false in a Kubernetes pod: pods have no systemd sandbox, and a pod's
 * PID 1 may belong to another container (`shareProcessNamespace`).
 */
function isInSandbox(): boolean {
  if (process.env['KUBERNETES_SERVICE_HOST'] !== undefined) return false;
  try {
    return readlinkSync('/proc/self/ns/mnt') !== readlinkSync('/proc/1/ns/mnt');
  } catch {
    return true;
  }
}

/** In a sticky directory, users can remove and rename only their own entries. */
function isSticky({ mode }: Pick<Stats, 'mode'>): boolean {
  return (mode & STICKY) !== 0;
}

/** True for root, the agent's user, and the owner of the system's files (not always uid 0 in a user namespace). */
export function isTrustedUser(uid: number): boolean {
  return uid === 0 || uid === process.getuid?.() || uid === lstatSync('/').uid;
}

/** True for root's group and the agent's group. Many systems give each user a private group with write access. */
function isOwnGroup(gid: number): boolean {
  return gid === 0 || gid === process.getgid?.();
}

/**
 * True if the path is not world-writable and the path's group has no members, so that group write access is
 * harmless. An example is the `staff` group on Debian, which can write to `/usr/local`.
 */
function isWritableOnlyByEmptyGroup({ mode, gid }: Stats): boolean {
  return (mode & OTHERS_WRITE) === 0 && isEmptyGroup(gid);
}

/** True if the group exists and has no member other than root. */
function isEmptyGroup(gid: number): boolean {
  try {
    const group = linesOf('/etc/group').find((fields) => fields[2] === `${gid}`);
    const members = (group?.[3] ?? 'somebody').split(',').filter((name) => name !== '' && name !== 'root');
    const isPrimary = linesOf('/etc/passwd').some((fields) => fields[3] === `${gid}` && fields[2] !== '0');
    return members.length === 0 && !isPrimary;
  } catch {
    return false;
  }
}

function linesOf(path: string): string[][] {
  return readFileSync(path, 'utf8')
    .split('\n')
    .map((line) => line.split(':'));
}
