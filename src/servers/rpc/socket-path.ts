// Determines the path of an agent's unix socket, and the paths that a local client tries.

import {
  accessSync,
  chmodSync,
  chownSync,
  constants,
  lstatSync,
  readFileSync,
  realpathSync,
  type Stats,
  statSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { shellWord } from '../../base/text.ts';
import { changeSocket } from '../../system/clients/socket-file.ts';
import { codeOf } from '../../system/errors.ts';

export const DEFAULT_RPC_ADDRESS = '127.0.0.1:7373';

/** The name of the socket inside a state or runtime directory that belongs to one agent. */
const SOCKET_NAME = 'rpc.sock';

/** The socket paths of the packaged systemd service. Clients try these paths by default. */
const SERVICE_SOCKETS = [`/run/reeve/${SOCKET_NAME}`, `/var/lib/reeve/${SOCKET_NAME}`] as const;

/**
 * The default socket directory for an agent running as root. The directory is not in `/tmp`, because any user could
 * create a directory with the same name there.
 */
const ROOT_DIRECTORY = '/run/reeve-0';

const OTHERS_MAY_WRITE = 0o022;

const SHARED_SOCKET_MODE = 0o660;
/** The group execute bit of a directory. With this bit, the group can reach the socket but cannot list the directory. */
const GROUP_MAY_PASS = 0o010;
const OTHERS_MAY_PASS = 0o001;

/**
 * The environment variables from which a socket path is derived. These variables are a subset of
 * `process.env`.
 */
export interface SocketEnvironment {
  readonly RUNTIME_DIRECTORY?: string | undefined;
  readonly XDG_RUNTIME_DIR?: string | undefined;
}

/** The inputs that determine an agent's default socket path. */
export interface SocketOwner {
  /** The agent's RPC TCP address, `host:port`. */
  readonly rpcAddress: string;
  /** The agent's state directory. Empty or absent if the agent has no state directory. */
  readonly stateDir?: string | undefined;
  readonly env: SocketEnvironment;
  /** The numeric user id, or -1 if the system has no user ids. */
  readonly uid: number;
  /** True if the socket is shared with a group. Other users must then be able to reach the socket. */
  readonly shared?: boolean;
}

/**
 * Returns the default for `rpc_socket`. The socket goes in the state directory if possible, otherwise in systemd's
 * runtime directory, and otherwise in a per-user directory. In the per-user directory, the socket is named after the
 * RPC address and the network namespace. A socket that is shared with a group never goes in the state directory. Other
 * users cannot enter that directory, and systemd resets the directory's group at each reload.
 */
export function defaultSocketPath({ rpcAddress, stateDir, env, uid, shared = false }: SocketOwner): string {
  const runtime = firstOf(env.RUNTIME_DIRECTORY);
  const hasState = stateDir !== undefined && stateDir !== '';
  if (hasState && !(shared && runtime !== undefined)) return resolve(stateDir, SOCKET_NAME);
  if (runtime !== undefined) return join(runtime, SOCKET_NAME);
  return join(userDirectory(shared ? {} : env, uid), socketName(rpcAddress));
}

/**
 * Returns the sockets that a client tries by default. The first sockets are those of an agent that runs as the same
 * user and has the default RPC address. The sockets of the installed service follow. Directories that other users can
 * write to are skipped, so that those users cannot impersonate the agent. Sockets of other network namespaces are
 * skipped too, because a directory may be shared with containers that run their own agents.
 */
export function socketCandidates(env: SocketEnvironment, uid: number): string[] {
  const name = socketName(DEFAULT_RPC_ADDRESS);
  const own = [userDirectory(env, uid), `/run/user/${uid}`, userDirectory({}, uid)]
    .map((directory) => join(directory, name))
    .filter((path) => isSocketIn(path, uid, (directory) => ownedOnlyBy(directory, uid)));
  // Do not check which user owns these directories. Only root can create the directories, so root has chosen their owner.
  const service = [...SERVICE_SOCKETS, join(ROOT_DIRECTORY, name)].filter((path) =>
    isSocketIn(path, 0, closedToOthers),
  );
  return [...new Set([...own, ...service])].filter(isOfThisNetwork);
}

/** True if the socket is in this network namespace, or if the kernel's socket list is unavailable. */
function isOfThisNetwork(path: string): boolean {
  try {
    const rows = readFileSync('/proc/net/unix', 'utf8');
    return [path, realpathSync(path)].some((name) => rows.includes(` ${name}\n`));
  } catch {
    return true;
  }
}

/**
 * Detects a running reeve service whose socket this user cannot access. Returns the name or id of the group that has
 * access, or an empty string if no group does. Detection uses the kernel's socket list, which every user can read.
 */
export function closedToThisUser(paths: readonly string[] = SERVICE_SOCKETS): string | undefined {
  try {
    const rows = readFileSync('/proc/net/unix', 'utf8');
    const path = paths.find((each) => rows.includes(` ${each}\n`) && !mayUse(each));
    return path && groupOf(path);
  } catch {
    return undefined;
  }
}

function mayUse(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch (error) {
    return codeOf(error) !== 'EACCES';
  }
}

/**
 * Returns the group that may use a socket. Returns an empty string if no group has access, or if this user cannot
 * inspect the socket.
 */
function groupOf(path: string): string {
  try {
    const { gid, mode } = statSync(path);
    if (gid === 0 || (mode & SHARED_SOCKET_MODE) !== SHARED_SOCKET_MODE) return '';
    const line = new RegExp(`^([^:]+):[^:]*:${gid}:`, 'm').exec(readFileSync('/etc/group', 'utf8'));
    return line?.[1] ?? String(gid);
  } catch {
    return '';
  }
}

/**
 * Creates the socket's directory if the directory is missing. Only the user who owns the new directory can
 * access it.
 * @param make creates a private directory and its parents
 * @throws CodedError `ERR_SOCKET_DIRECTORY` if another user owns the directory or can write to the directory
 */
export async function prepareSocketDirectory(
  socketPath: string,
  uid: number,
  make: (directory: string) => Promise<void>,
): Promise<void> {
  const directory = dirname(socketPath);
  await make(directory);
  const stats = directoryAt(directory, uid);
  if (ownedOnlyBy(stats, uid)) return;
  // With umask 002, every directory that the user creates is group-writable.
  const isOpenToGroup = stats.isDirectory() && stats.uid === uid && (stats.mode & constants.S_IWOTH) === 0;
  const remedy = isOpenToGroup
    ? `run: chmod g-w ${shellWord(directory)}`
    : 'remove the existing path or set rpc_socket';
  throw new CodedError(
    'ERR_SOCKET_DIRECTORY',
    `RPC socket directory '${directory}' must be a directory that belongs to this user, and other users must not have write access; ${remedy}`,
  );
}

/**
 * Gives a group access to this agent's socket.
 * @param withDirectory true to also let the group traverse the socket's directory. In that case, the directory must
 * belong only to this agent.
 * @throws a system error if this user cannot change the group of the socket or directory
 */
export function shareSocket(socketPath: string, gid: number, withDirectory: boolean): void {
  changeSocket(socketPath, { mode: SHARED_SOCKET_MODE, gid });
  if (!withDirectory) return;
  const directory = dirname(socketPath);
  const { uid, mode } = statSync(directory);
  if ((mode & OTHERS_MAY_PASS) !== 0) return;
  chownSync(directory, uid, gid);
  chmodSync(directory, (mode & 0o777) | GROUP_MAY_PASS);
}

/**
 * Returns the file status of the directory at `path`. Follows a symlink only if root or this user created the
 * symlink. For example, systemd creates such a symlink for DynamicUser.
 */
function directoryAt(path: string, uid: number): Stats {
  const stats = lstatSync(path);
  return stats.isSymbolicLink() && (stats.uid === 0 || stats.uid === uid) ? statSync(path) : stats;
}

function userDirectory(env: SocketEnvironment, uid: number): string {
  const runtime = env.XDG_RUNTIME_DIR;
  if (runtime?.startsWith('/')) return runtime;
  return uid === 0 ? ROOT_DIRECTORY : `/tmp/reeve-${uid}`;
}

function socketName(rpcAddress: string): string {
  const colon = rpcAddress.lastIndexOf(':');
  const [host, port] =
    colon < 0 ? [rpcAddress, ''] : [rpcAddress.slice(0, colon), rpcAddress.slice(colon + 1)];
  const safe = (text: string): string => text.replace(/[^0-9A-Za-z.]/g, (char) => (char === ':' ? '_' : ''));
  const parts = [safe(host), safe(port), networkNamespace()].filter((part) => part !== '');
  return `reeve-${parts.join('-')}.sock`;
}

/** The id of this process's network namespace; empty on systems without namespaces. */
export function networkNamespace(): string {
  try {
    return String(statSync('/proc/self/ns/net').ino);
  } catch {
    return '';
  }
}

/**
 * Returns the first entry of a colon-separated directory list from systemd. systemd lists the directories in the same
 * order as the unit file.
 */
function firstOf(list: string | undefined): string | undefined {
  const first = list?.split(':')[0];
  return first === undefined || first === '' ? undefined : first;
}

function isSocketIn(path: string, uid: number, trusts: (directory: Stats) => boolean): boolean {
  try {
    return lstatSync(path).isSocket() && trusts(directoryAt(dirname(path), uid));
  } catch {
    return false;
  }
}

function ownedOnlyBy(directory: Stats, uid: number): boolean {
  return (uid < 0 || directory.uid === uid) && closedToOthers(directory);
}

function closedToOthers(directory: Stats): boolean {
  return directory.isDirectory() && (directory.mode & OTHERS_MAY_WRITE) === 0;
}
