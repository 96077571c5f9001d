import { CodedError } from '../../../base/errors.ts';
import type { RpcBackend } from '../../backend.ts';
import type { WireStruct, WireValue } from '../../protocol.ts';
import type { Fields } from '../../wire/fields.ts';
import type { StreamTable } from '../streams/table.ts';

/** What a command may touch. */
export interface CommandContext {
  readonly backend: RpcBackend;
  /** The request's number, under which streams send their records. */
  readonly seq: bigint;
  readonly streams: StreamTable;
  /** The client agrees on the version; false when it did before. */
  handshake(): boolean;
  /** True, and from then on remembered, when `key` is the agent's. */
  authenticate(key: string): boolean;
  /** False for a client that may not see what handlers and renderers run and print. */
  maySeeAll(): Promise<boolean>;
  log(level: 'INFO' | 'ERR', text: string): void;
  /** Resolves when the answers so far have left, the client is gone, or a short wait is over. */
  flushed(): Promise<void>;
}

/** An answer. An empty `error` is success. `body` is there exactly for commands whose answer has one. */
export interface Reply {
  readonly error?: string;
  readonly body?: WireValue;
  /** Runs once the answer is written, so that no record can precede it. */
  readonly afterReply?: () => void | Promise<void>;
}

/** One RPC command. A WireError thrown while reading the body ends the connection; any other error is the answer. */
export interface Command {
  run(context: CommandContext, body: Fields): Reply | Promise<Reply>;
  /** The body after an error, for commands whose answer always has one. */
  readonly emptyBody?: WireStruct;
}

/** A command whose answer only says whether it worked. */
export function plain(work: (context: CommandContext, body: Fields) => unknown): Command {
  return {
    run: async (context, body) => {
      await work(context, body);
      return {};
    },
  };
}

/** A refusal with one of the texts clients know. */
export function refusal(text: string): CodedError {
  return new CodedError('ERR_RPC_REFUSED', text);
}
