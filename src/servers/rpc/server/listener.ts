import { existsSync, lstatSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { changeSocket } from '../../../system/clients/socket-file.ts';
import { systemText } from '../../../system/errors.ts';
import { moveAside } from '../../../system/files/files.ts';
import { isPlanted } from '../../../system/files/safe-path.ts';
import { addressText, type RpcAddress } from '../protocol.ts';

/** Only the user who owns the unix socket file may connect to the agent through that socket. */
const SOCKET_MODE = 0o600;

/** Maximum length of a unix socket path (`sun_path`) on Linux and the BSDs. Longer paths are silently truncated. */
const MAX_SOCKET_PATH_BYTES = process.platform === 'linux' ? 107 : 103;

const EVERY_V4 = '0.0.0.0';

/** Errors meaning that this host has no IPv6. */
const NO_V6 = ['EAFNOSUPPORT', 'EADDRNOTAVAIL', 'EINVAL'];

/** Timeout for testing whether a socket is in use. A running agent accepts at once unless its backlog is full. */
const PROBE_TIMEOUT_MS = 1000;

/** Another process uses the address. */
export class AddressInUseError extends CodedError {
  readonly address: RpcAddress;

  constructor(address: RpcAddress, message: string, options?: ErrorOptions) {
    super('ERR_RPC_IN_USE', message, options);
    this.address = address;
  }
}

/**
 * Starts listening. Replaces a stale unix socket file, but never a socket that is in use. Throws a CodedError. The code
 * is `ERR_RPC_IN_USE` if another process uses the address, and `ERR_RPC_LISTEN` for any other failure.
 */
export async function openListener(address: RpcAddress, onSocket: (socket: Socket) => void): Promise<Server> {
  // Allow half-open connections, so that a client can shut down its sending side after the last request and still read
  // every reply.
  const server = createServer({ allowHalfOpen: true, noDelay: true }, onSocket);
  if ('path' in address) {
    checkSocketPath(address.path);
    await removeStaleSocket(address.path);
    await listenPrivately(server, address.path);
  } else {
    await listenOnHost(server, address);
  }
  return server;
}

/** Listens on a TCP address. As in Go, 0.0.0.0 means all addresses, including IPv6. */
async function listenOnHost(
  server: Server,
  address: { readonly host: string; readonly port: number },
): Promise<void> {
  const { host, port } = address;
  const on = (bound: string): Promise<void> =>
    listening(server, address, () => server.listen({ host: bound, port }));
  if (host !== EVERY_V4) return on(host);
  try {
    await on('::');
  } catch (error) {
    const { cause } = error as CodedError;
    if (!(cause instanceof Error && 'code' in cause && NO_V6.includes(String(cause.code)))) throw error;
    await on(host);
  }
}

async function listenPrivately(server: Server, path: string): Promise<void> {
  // listen() creates the socket file. Set the umask first, if permitted, so that the file is created with the correct
  // mode.
  const bind = (): void => {
    const umask = setUmask(0o777 & ~SOCKET_MODE);
    try {
      server.listen({ path });
    } finally {
      if (umask !== undefined) process.umask(umask);
    }
  };
  await listening(server, { path }, bind);
  try {
    changeSocket(path, { mode: SOCKET_MODE });
  } catch (error) {
    server.close();
    throw new CodedError('ERR_RPC_LISTEN', `listen unix ${path}: ${messageOf(error)}`, { cause: error });
  }
}

/**
 * Sets the umask and returns the previous value. Returns undefined in a worker thread, which cannot set the
 * umask.
 */
function setUmask(mask: number): number | undefined {
  try {
    return process.umask(mask);
  } catch {
    return undefined;
  }
}

function listening(server: Server, address: RpcAddress, bind: () => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException): void => {
      server.off('listening', onResponse);
      reject(listenError(address, error));
    };
    const onResponse = (): void => {
      server.off('error', failed);
      resolve();
    };
    server.once('listening', onResponse);
    server.once('error', failed);
    bind();
  });
}

function listenError(address: RpcAddress, error: NodeJS.ErrnoException): CodedError {
  const network = 'path' in address ? 'unix' : 'tcp';
  const text = `listen ${network} ${addressText(address)}: bind: ${systemText(error)}`;
  if (error.code === 'EADDRINUSE') return new AddressInUseError(address, text, { cause: error });
  return new CodedError('ERR_RPC_LISTEN', text, { cause: error });
}

/**
 * Throws ERR_RPC_LISTEN for an unusable socket path. Without this check, the system would report a misleading error or
 * no error at all.
 */
export function checkSocketPath(path: string): void {
  let problem: string | undefined;
  if (Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES) {
    problem = `path is longer than ${MAX_SOCKET_PATH_BYTES} bytes; choose a shorter path`;
  } else if (!existsSync(dirname(path))) {
    problem = `no such directory; create ${dirname(path)} first`;
  }
  if (problem !== undefined) throw new CodedError('ERR_RPC_LISTEN', `listen unix ${path}: ${problem}`);
}

/**
 * Removes a socket file left by an agent that is no longer running. If anything else exists at `path`, this function
 * leaves that entry in place and throws.
 */
async function removeStaleSocket(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (isPlanted(path)) {
    await moveAside(path);
    return;
  }
  if (!found.isSocket()) {
    throw new CodedError(
      'ERR_RPC_LISTEN',
      `listen unix ${path}: the path exists and is not a socket; move the existing file away`,
    );
  }
  if (!(await isAbandoned(path))) {
    throw new AddressInUseError(
      { path },
      `listen unix ${path}: another process listens there; stop that process or choose another path`,
    );
  }
  try {
    await unlink(path);
  } catch (error) {
    throw new CodedError('ERR_RPC_LISTEN', `cannot remove the stale socket ${path}: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/** True only if the operating system confirms that no process is listening on the socket at `path`. */
function isAbandoned(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ path });
    const settle = (abandoned: boolean): void => {
      socket.destroy();
      resolve(abandoned);
    };
    socket.setTimeout(PROBE_TIMEOUT_MS, () => settle(false));
    socket.once('connect', () => settle(false));
    socket.once('error', (error: NodeJS.ErrnoException) => {
      settle(error.code === 'ECONNREFUSED' || error.code === 'ENOENT');
    });
  });
}
