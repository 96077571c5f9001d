import type { Socket } from 'node:net';
import { CodedError, messageOf } from '../base/errors.ts';
import { MAX_PORT, splitHostPort } from '../base/host-port.ts';
import { FixableError } from '../base/message.ts';
import { isUnreachable } from '../servers/rpc/client/advice.ts';
import type { RpcAddress } from '../servers/rpc/protocol.ts';
import type { Environment } from '../system/programs/run-program.ts';
import { sleep } from '../system/timers.ts';
import { type AgentClient, failure } from './command.ts';
import { cannotConnect, unreachableError } from './connect-errors.ts';
import { namedAddress } from './flags.ts';

/** The timeout for connecting and for completing the handshake. Serf's client uses the same timeout. */
const CONNECT_TIMEOUT_MS = 10_000;

/** In a restart, nothing listens for a few milliseconds while the addresses pass to the new process. */
const REBIND_MS = 200;

/** The calling user and environment, which determine the default address. */
export interface Caller {
  readonly env: Environment;
  /** Numeric user ID, or -1 if the platform has none. */
  readonly uid: number;
}

/**
 * Connects to the agent. Uses the first available address in this order: the `address` argument, the address from the
 * environment, an agent's local socket, then 127.0.0.1:7373. Skips a socket if no process listens on it.
 * @throws CodedError `ERR_COMMAND` with Serf's text
 */
export async function connectToAgent(address: string, authKey: string, caller: Caller): Promise<AgentClient> {
  const connect = (): Promise<AgentClient> => connectOnce(address, authKey, caller);
  try {
    return await connect().catch((error: unknown) =>
      isUnreachable(error) || isReset(error) ? sleep(REBIND_MS).then(connect) : Promise.reject(error),
    );
  } catch (error) {
    if (error instanceof FixableError) throw error;
    if (isUnreachable(error)) throw await unreachableError(error, address, caller.env);
    throw cannotConnect(error, ...(await refusalFixes(error)));
  }
}

async function connectOnce(address: string, authKey: string, caller: Caller): Promise<AgentClient> {
  const { env } = caller;
  const named = namedAddress(address, env);
  const key = firstText(authKey, env['REEVE_RPC_AUTH'], env['SERF_RPC_AUTH']);
  const { RpcClient: client } = await import('../servers/rpc/client/client.ts');
  const targets = named === '' ? await defaultTargets(caller) : [parseRpcAddress(named)];
  let last: unknown;
  for (const target of targets) {
    try {
      return await client.connect({
        address: target,
        authKey: key,
        timeoutMs: CONNECT_TIMEOUT_MS,
        ...(named === '' && 'host' in target
          ? { beforeKeys: (socket) => refuseUntrustedListener(socket, caller) }
          : {}),
      });
    } catch (error) {
      if (!isUnreachable(error)) throw error;
      last = error;
    }
  }
  throw last;
}

async function defaultTargets({ env, uid }: Caller): Promise<RpcAddress[]> {
  const { DEFAULT_RPC_ADDRESS, socketCandidates } = await import('../servers/rpc/socket-path.ts');
  const sockets = socketCandidates(env, uid).map((path) => ({ path }));
  return [...sockets, parseRpcAddress(DEFAULT_RPC_ADDRESS)];
}

/**
 * Throws unless the process that listens on the default port belongs to root or the current user. This check protects
 * the RPC key. While the agent is down, any user could listen on that port and impersonate the agent.
 */
async function refuseUntrustedListener(socket: Socket, { uid }: Caller): Promise<void> {
  if (process.platform !== 'linux') return;
  const { peerUser } = await import('../system/clients/socket-owner.ts');
  const user = await peerUser(socket);
  if (user === 0 || user === uid) return;
  const who = user === undefined ? 'an unknown user' : `user ${user}`;
  const { remoteAddress: host, remotePort: port } = socket;
  const where = `${host}:${port}`;
  throw failure(
    `The process listening on ${where} belongs to ${who}, so the RPC key was not sent. If you trust that process, connect to it explicitly with -rpc-addr=${where}`,
  );
}

/** The suggested fix when the agent rejects the connection. */
async function refusalFixes(error: unknown): Promise<readonly string[]> {
  // Import lazily. A static import would build the API's schemas at the start of every command, including commands that
  // need no agent.
  const { RPC_ERRORS } = await import('../servers/rpc/protocol.ts');
  return messageOf(error) === RPC_ERRORS.invalidToken
    ? ["Compare your key with rpc_auth in the agent's configuration"]
    : [];
}

/** A listener that closes resets the connections that it has not accepted yet. */
function isReset(error: unknown): boolean {
  return error instanceof CodedError && error.code === 'ERR_RPC_CLOSED' && error.cause !== undefined;
}

function firstText(...texts: readonly (string | undefined)[]): string {
  return texts.find((text) => text !== undefined && text !== '') ?? '';
}

/**
 * Parses an RPC address: `HOST:PORT`, `[IPV6]:PORT`, `:PORT` for this host, or `unix:PATH`.
 * @throws CodedError `ERR_COMMAND` with Go's text
 */
export function parseRpcAddress(text: string): RpcAddress {
  if (text.startsWith('unix:')) return { path: text.slice('unix:'.length).replace(/^\/\/(?=\/)/, '') };
  try {
    const { host, port } = splitHostPort(text);
    const number = /^\d+$/.test(port) ? Number(port) : Number.NaN;
    if (!(number <= MAX_PORT)) throw new CodedError('ERR_ADDRESS', `address ${text}: invalid port`);
    return { host: host === '' ? '127.0.0.1' : host, port: number };
  } catch (error) {
    throw cannotConnect(failure(`dial tcp: ${messageOf(error)}`, error));
  }
}
