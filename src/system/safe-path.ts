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
import { CodedError } from '../base/errors.ts';
import { codeOf, systemText } from './errors.ts';

/**
 * Where a file is, so that nobody can move it under our hands. The agent mostly runs as root, and files of it may lie in
 * directories of other users, who could put a link to `/etc/shadow` in their place. So links are followed only where
 * nobody but root and the agent's own user could have made them, and the directory is held open from then on: its files
 * are reached through the descriptor, whatever is renamed above it meanwhile.
 */

/** Linux's flag for a descriptor that names something without reading or writing it; Node.js does not export it. */
export const O_PATH = 0o10000000;

/** Descriptors can be reached by name. Elsewhere the directory's own name has to do. */
export const HAS_DESCRIPTOR_NAMES = existsSync('/proc/self/fd');

const DIRECTORY_FLAGS =
  constants.O_DIRECTORY | constants.O_NOFOLLOW | (HAS_DESCRIPTOR_NAMES ? O_PATH : constants.O_RDONLY);

/** As many as the kernel follows. */
const MAX_SYMLINKS = 40;

const GROUP_WRITES = 0o020;
const OTHERS_WRITE = 0o002;
const STICKY = 0o1000;

/** A name in a directory that is held open. */
export interface PinnedPath {
  /** Behind all links; for people and for other programs. */
  readonly path: string;
  readonly directory: string;
  readonly name: string;
  /** Somebody else can make names here: one that exists may be a second name of a file elsewhere. */
  readonly isShared: boolean;
  /** The path by which this process reaches the file, or another one beside it. Whoever opens it follows no link. */
  at(name?: string): string;
  /** Lets the directory go; `at` is void then. */
  close(): void;
}

interface Held {
  readonly descriptor: number;
  readonly path: string;
  /** Only root and the agent's user could have made, or moved here, what is in it under their names. */
  readonly isTrusted: boolean;
  readonly isShared: boolean;
}

/**
 * Finds the directory of a file, which itself need not be there. Throws the system's error where a directory is missing.
 *
 * @param onForeignLink follows links that another user could have made too, and is told of each
 * @throws CodedError `ERR_FOREIGN_LINK` for such a link otherwise
 */
export function locate(path: string, onForeignLink?: (link: string) => void): PinnedPath {
  const names = namesOf(resolve(path));
  let held = hold('/', '/', true);
  try {
    for (let links = 0; links <= MAX_SYMLINKS; ) {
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
    throw new CodedError('ERR_FILE_KIND', `more than ${MAX_SYMLINKS} links in a row`);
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

/** Throws the system's error, with the path that people know. */
function openDirectory(at: string, path: string): number {
  try {
    return openSync(at, DIRECTORY_FLAGS);
  } catch (error) {
    const code = codeOf(error);
    const text = code === 'ENOENT' ? `${path} does not exist` : `${path}: ${systemText(error)}`;
    throw Object.assign(new Error(text, { cause: error }), { code });
  }
}

/** What a link says; undefined for anything else, and for nothing. */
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
    `${link} is a link that another user could have made, so it is not followed: name the file behind it, or keep it where only root and the agent's user write`,
  );
}

/** Where somebody else can change a file, or put another in its place. */
export interface WritableByOthers {
  readonly path: string;
  readonly who: string;
  /** What closes it, for people. */
  readonly remedy: string;
  /** It belongs to that one user, whom somebody may have chosen; false where whoever comes by can write. */
  readonly isOwner: boolean;
}

/**
 * The file, a link that leads to it, or a directory above them that others than root and the agent's user can change; undefined
 * when there is none. One that whoever comes by can write to goes before one that only belongs to another user. Throws the
 * system's error for a file that is not there.
 *
 * @param user one more who may, such as the one that is to run the file
 */
export function writableByOthers(path: string, user?: number): WritableByOthers | undefined {
  const traversed: string[] = [];
  const place = locate(path, (link) => traversed.push(link));
  place.close();
  const found = [place.path, ...traversed].flatMap((way) => writersAbove(way, user) ?? []);
  return found.find(({ isOwner }) => !isOwner) ?? found[0];
}

/**
 * Refuses for root what whoever comes by could have written or put there. Throws the system's error for what is not there.
 *
 * @throws CodedError `ERR_FOREIGN_WRITER` with the command that closes it
 */
export function refuseUntrustedPath(path: string): void {
  if (process.getuid?.() !== 0) return;
  const found = writableByOthers(path);
  if (found?.isOwner !== false) return;
  const how = found.path === path ? 'it' : `it through '${found.path}'`;
  throw new CodedError('ERR_FOREIGN_WRITER', `${found.who} can change ${how}; ${found.remedy}`);
}

/** For root: somebody else has taken a name where everybody can make names. What stands there is not the agent's. */
export function isPlanted(path: string): boolean {
  if (process.getuid?.() !== 0) return false;
  try {
    return !isTrustedUser(lstatSync(path).uid) && isLikeTmp(dirname(path));
  } catch {
    // Nothing stands there, or nothing can.
    return false;
  }
}

function writersAbove(path: string, user: number | undefined): WritableByOthers | undefined {
  let owned: WritableByOthers | undefined;
  for (let at = path; ; at = dirname(at)) {
    const stats = lstatSync(at);
    const { uid, gid, mode } = stats;
    if (!isTrustedUser(uid) && uid !== user && uid !== userOfSudo()) {
      // Where everybody can make names, as in /tmp, nobody has chosen this user: he was the first to take the name.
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
    // A user's group of his own number has nobody else in it.
    if (!isClosed && isOpenToWriters(at, stats) && (isWorldWritable || gid !== uid)) {
      const who = isWorldWritable ? 'every user' : `group ${gid}`;
      return { path: at, who, remedy: `run: chmod go-w ${at}`, isOwner: false };
    }
    if (at === dirname(at)) return owned;
  }
}

/** Who became root by `sudo` to start this agent: he can run whatever he likes as root. */
function userOfSudo(): number | undefined {
  const user = process.env['SUDO_UID'];
  return user === undefined ? undefined : Number(user);
}

function isLikeTmp(directory: string): boolean {
  const stats = lstatSync(directory);
  return isSticky(stats) && (stats.mode & OTHERS_WRITE) !== 0 && isOpenToWriters(directory, stats);
}

/** Other users may write in a file, or make names in a directory. */
export function isOpenToWriters(path: string, { mode, gid }: Pick<Stats, 'mode' | 'gid'>): boolean {
  const isWritableByOthers = (mode & OTHERS_WRITE) !== 0 || ((mode & GROUP_WRITES) !== 0 && !isOwnGroup(gid));
  return isWritableByOthers && !isReadOnly(path);
}

/**
 * It is mounted read-only for everybody here, so its mode says nothing: Kubernetes gives containers their configuration in
 * such directories of mode 0777. A sandbox, as systemd makes it, shows the agent alone something read-only that others write.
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
 * This process sees other mounts than the first of its system or container; true also where that cannot be known. In a pod of
 * Kubernetes the first process may be that of another container (`shareProcessNamespace`), and there are no such sandboxes.
 */
function isInSandbox(): boolean {
  if (process.env['KUBERNETES_SERVICE_HOST'] !== undefined) return false;
  try {
    return readlinkSync('/proc/self/ns/mnt') !== readlinkSync('/proc/1/ns/mnt');
  } catch {
    return true;
  }
}

/** In such a directory users may remove and rename only what is theirs. */
function isSticky({ mode }: Pick<Stats, 'mode'>): boolean {
  return (mode & STICKY) !== 0;
}

/** Root, the agent's user, and whoever the system itself belongs to: in a user namespace that may be another one. */
export function isTrustedUser(uid: number): boolean {
  return uid === 0 || uid === process.getuid?.() || uid === lstatSync('/').uid;
}

/** Many systems give each user a group of the same name, and let it write. */
function isOwnGroup(gid: number): boolean {
  return gid === 0 || gid === process.getgid?.();
}

/** Debian lets the group `staff` write in `/usr/local`; the group is empty. */
function isWritableOnlyByEmptyGroup({ mode, gid }: Stats): boolean {
  return (mode & OTHERS_WRITE) === 0 && isEmptyGroup(gid);
}

/** A group that this system knows, and that has no member but root. */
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
