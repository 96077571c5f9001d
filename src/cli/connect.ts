import { CodedError, messageOf } from '../base/errors.ts';
import { MAX_PORT, splitHostPort } from '../base/host-port.ts';
import { FixableError } from '../base/message.ts';
import { isUnreachable } from '../servers/rpc/client/advice.ts';
import type { RpcAddress } from '../servers/rpc/protocol.ts';
import type { Environment } from '../system/programs/run-program.ts';
import { sleep } from '../system/timers.ts';
import { type AgentClient, failure } from './command.ts';
import { cannotConnect, unreachableError } from './connect-errors.ts';
import { listenerChecks } from './default-port.ts';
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
  /** True if the program runs under the name `serf`. */
  readonly isSerf?: boolean;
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
  const { env, uid, isSerf = false } = caller;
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
        ...(named === '' && 'host' in target && listenerChecks(uid, isSerf)),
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
