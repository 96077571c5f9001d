import { createConnection, type Socket } from 'node:net';
import { hostPort } from '../../../base/address.ts';
import { CodedError } from '../../../base/errors.ts';
import { systemText } from '../../../system/errors.ts';
import { startTimeout } from '../../../system/timers.ts';
import { addressText, type RpcAddress } from '../protocol.ts';

/**
 * Connects to the address. On failure, throws `ERR_RPC_CONNECT` with the text that a Go client prints, such as `dial
 * tcp 127.0.0.1:7373: connect: connection refused`. If `signal` aborts, the attempt fails with the signal's reason.
 */
export function dial(address: RpcAddress, timeoutMs: number, signal?: AbortSignal): Promise<Socket> {
  signal?.throwIfAborted();
  return new Promise((resolve, reject) => {
    const socket = openSocket(address);
    const settle = (): void => {
      cancelTimeout();
      signal?.removeEventListener('abort', abort);
      socket.removeAllListeners('connect');
      socket.removeAllListeners('error');
    };
    const fail = (error: unknown): void => {
      settle();
      socket.on('error', () => undefined);
      socket.destroy();
      reject(error);
    };
    const abort = (): void => fail(signal?.reason);
    const giveUp = (): void => fail(connectError(`${target(address)}: i/o timeout`));
    const cancelTimeout = startTimeout(giveUp, timeoutMs, true);
    signal?.addEventListener('abort', abort, { once: true });
    socket.once('error', (error) => fail(dialError(address, error)));
    socket.once('connect', () => {
      settle();
      resolve(socket);
    });
  });
}

/** @throws CodedError `ERR_ARGUMENT` if Node.js refuses the address */
function openSocket(address: RpcAddress): Socket {
  try {
    return 'path' in address
      ? createConnection({ path: address.path })
      : createConnection({ host: address.host, port: address.port, noDelay: true });
  } catch (cause) {
    const text = `address must be an object: { host: '127.0.0.1', port: 7373 }, or { path: '/var/lib/reeve/rpc.sock' }`;
    throw new CodedError('ERR_ARGUMENT', text, { cause });
  }
}

function target(address: RpcAddress): string {
  return `dial ${'path' in address ? 'unix' : 'tcp'} ${addressText(address)}`;
}

interface SystemError extends NodeJS.ErrnoException {
  readonly address?: string;
  readonly port?: number;
}

/** A host name with several addresses yields one error per address. Only the first error is reported. */
function dialError(address: RpcAddress, error: Error): CodedError {
  const first: SystemError = error instanceof AggregateError ? error.errors[0] : error;
  if (first.syscall === 'getaddrinfo' && 'host' in address) {
    return connectError(`dial tcp: lookup ${address.host}: ${systemText(first)}`, error);
  }
  const isTcp = 'host' in address && first.address !== undefined && first.port !== undefined;
  const where = isTcp
    ? `dial tcp ${hostPort({ ip: `${first.address}`, port: Number(first.port) })}`
    : target(address);
  return connectError(`${where}: connect: ${systemText(first)}`, error);
}

function connectError(text: string, cause?: Error): CodedError {
  return new CodedError('ERR_RPC_CONNECT', text, cause === undefined ? undefined : { cause });
}
