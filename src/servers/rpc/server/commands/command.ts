import { CodedError } from '../../../../base/errors.ts';
import type { RpcBackend } from '../../backend.ts';
import type { WireStruct, WireValue } from '../../protocol.ts';
import type { Fields } from '../../wire/fields.ts';
import type { StreamTable } from '../streams/table.ts';

export interface CommandContext {
  readonly backend: RpcBackend;
  /** The request's sequence number. The request's stream records carry the same number. */
  readonly seq: bigint;
  /** True if the request's header has `Warn`, by which a command without a body asks for `Reply.warning`. */
  readonly wantsWarning: boolean;
  readonly streams: StreamTable;
  /** Completes the handshake. Returns false if the handshake was already completed. */
  handshake(): boolean;
  /** If `key` matches the agent's key, marks the connection as authenticated and returns true. */
  authenticate(key: string): boolean;
  /** True if the request counts against the limits of unprivileged clients. */
  readonly isUnprivileged: boolean;
  /** True if the client has full access. */
  isTrusted(): Promise<boolean>;
  /** True if the client has the access that Serf gives: it is trusted, or `rpc_others` is `all`. */
  hasSerfAccess(): Promise<boolean>;
  log(level: 'INFO' | 'ERR', text: string): void;
  /** Resolves when all earlier replies have been flushed, when the client has disconnected, or after a short timeout. */
  flushed(): Promise<void>;
}

/** The reply to a command. An empty `error` means success. `body` is present only for commands whose reply has a body. */
export interface Reply {
  readonly error?: string;
  readonly body?: WireValue;
  /** Sent in the header, for a command whose reply has no body. Only for a client that has asked for it. */
  readonly warning?: string | undefined;
  /** Runs after the reply is written. Streams start here, so that their records cannot precede the reply. */
  readonly afterReply?: () => void | Promise<void>;
}

/**
 * One RPC command. If a WireError occurs while the request body is read, the server closes the connection. Any other
 * error is sent to the client as the reply.
 */
export interface Command {
  run(context: CommandContext, body: Fields): Reply | Promise<Reply>;
  /** The body to send with an error, for commands whose reply always has a body. */
  readonly emptyBody?: WireStruct;
}

export function plain(work: (context: CommandContext, body: Fields) => unknown): Command {
  return {
    run: async (context, body) => {
      await work(context, body);
      return {};
    },
  };
}

/** Creates an error whose text is one of the `RPC_ERRORS` messages, which clients recognise. */
export function refusal(text: string): CodedError {
  return new CodedError('ERR_RPC_REFUSED', text);
}
