import { CodedError, messageOf } from '../../../base/errors.ts';
import { RPC_ERRORS } from '../../../servers/rpc/protocol.ts';
import { sleep } from '../../../system/timers.ts';
import { type AgentClient, type CommandContext, explained, failure } from '../../command.ts';
import type { FlagValues, RPC_FLAGS } from '../../flags.ts';
import { printable } from '../../style.ts';

export type AgentFlags = FlagValues<typeof RPC_FLAGS>;

/** How long a command keeps trying to reach an agent that has stopped, because the agent may be restarting. */
export const MAX_RECONNECT_MS = 60_000;
const RETRY_MS = 250;

const STEPS = {
  [RPC_ERRORS.unsupportedCommand]:
    'this agent is Serf, which cannot run jobs; select a reeve agent with -rpc-addr',
};

/** True if the agent has answered the request with an error. After any other error, the request's outcome is unknown. */
export function isRefusal(error: unknown): boolean {
  return error instanceof CodedError && error.code === 'ERR_RPC_REMOTE';
}

/** A connection to the agent that is opened on first use, and opened again after the agent has restarted. */
export class AgentLink {
  readonly #context: CommandContext;
  readonly #flags: AgentFlags;
  #client: Promise<AgentClient> | undefined;
  /** The time at which the agent stopped answering. Undefined while the agent answers. */
  #lostAt: number | undefined;
  readonly #closed = new AbortController();

  constructor(context: CommandContext, flags: AgentFlags) {
    this.#context = context;
    this.#flags = flags;
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  /** Returns a link with its own connection. The agent serves only one request at a time on each connection. */
  sibling(): AgentLink {
    return new AgentLink(this.#context, this.#flags);
  }

  /** Sends a request once. If the request fails, the error message starts with `prefix`. */
  async once<T>(prefix: string, request: (client: AgentClient) => Promise<T>): Promise<T> {
    // A refusal may name other members.
    const reply = request(await this.#connect()).catch((error: unknown) => {
      if (error instanceof CodedError) error.message = printable(error.message);
      throw error;
    });
    return explained(prefix, reply, STEPS);
  }

  /** Repeats an idempotent request until the agent answers. Calls `onLost` once for each outage. */
  async retrying<T>(
    request: (client: AgentClient) => Promise<T>,
    onLost?: (reason: string) => void,
  ): Promise<T> {
    for (;;) {
      try {
        const reply = await request(await this.#connect());
        this.#lostAt = undefined;
        return reply;
      } catch (error) {
        if (isRefusal(error) || this.#closed.signal.aborted) throw error;
        await this.#disconnect();
        if (this.#lostAt === undefined) onLost?.(messageOf(error));
        this.#lostAt ??= performance.now();
        if (performance.now() - this.#lostAt >= MAX_RECONNECT_MS) throw error;
        await sleep(RETRY_MS, { signal: this.#closed.signal });
      }
    }
  }

  /** Closes the link permanently. Pending requests fail. */
  close(): Promise<void> {
    this.#closed.abort(failure('the command has disconnected from the agent'));
    return this.#disconnect();
  }

  async #connect(): Promise<AgentClient> {
    this.#closed.signal.throwIfAborted();
    this.#client ??= this.#context.connect(this.#flags);
    return this.#client;
  }

  async #disconnect(): Promise<void> {
    const connecting = this.#client;
    this.#client = undefined;
    await (await connecting?.catch(() => undefined))?.close();
  }
}

/** Provides a link for the duration of a callback. Closes the link even if the callback fails. */
export async function withLink<T>(
  context: CommandContext,
  flags: AgentFlags,
  use: (link: AgentLink) => Promise<T>,
): Promise<T> {
  const link = new AgentLink(context, flags);
  try {
    return await use(link);
  } finally {
    await link.close();
  }
}
