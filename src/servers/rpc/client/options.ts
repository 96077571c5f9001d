// The options of `RpcClient.connect`, and their defaults.

import type { Socket } from 'node:net';
import { optionalNumber } from '../../../base/arguments.ts';
import type { RpcAddress } from '../protocol.ts';

/** The timeout for connecting and for ordinary replies. */
const DEFAULT_TIMEOUT_MS = 10_000;

/** The timeout for commands that can be slow but still succeed, such as join, leave and key changes. */
const DEFAULT_LONG_TIMEOUT_MS = 300_000;

export type Timeouts = Required<Pick<ConnectOptions, 'timeoutMs' | 'longTimeoutMs'>>;

export type PeerCheck = (socket: Socket) => Promise<void>;

export interface ConnectOptions {
  readonly address: RpcAddress;
  /** The RPC key. If the key is absent or empty, the client does not authenticate. */
  readonly authKey?: string;
  /**
   * Verifies the agent. The client calls this hook after the handshake and before sending any key. The hook rejects if
   * the agent is not trustworthy. Use the hook when connecting to a default address, because any user could be
   * listening there.
   * @internal
   */
  readonly beforeKeys?: PeerCheck;
  /**
   * Like `beforeKeys`, but the client calls this hook before any request other than the handshake.
   * @internal
   */
  readonly beforeRequests?: PeerCheck;
  readonly timeoutMs?: number;
  /** The timeout for join, leave, force-leave, tags and keys. */
  readonly longTimeoutMs?: number;
  /** Aborting cancels the connection attempt, or closes the client if the client has already connected. */
  readonly signal?: AbortSignal;
}

export function timeoutsOf(options: ConnectOptions): Timeouts {
  return {
    timeoutMs: optionalNumber('timeoutMs', options?.timeoutMs) ?? DEFAULT_TIMEOUT_MS,
    longTimeoutMs: optionalNumber('longTimeoutMs', options?.longTimeoutMs) ?? DEFAULT_LONG_TIMEOUT_MS,
  };
}
