import { CodedError, messageOf } from '../base/errors.ts';
import type { RpcClient } from '../rpc/client/client.ts';
import type { Environment } from '../system/programs.ts';
import type { Shell } from './commands/completion/scripts.ts';
import type { FlagTable, FlagValues, GivenFlag, Offer, RPC_FLAGS } from './flags.ts';
import type { Output } from './output.ts';
import type { Screen } from './screen.ts';

/** What a command is, and what all commands share. */

/** What commands use of a connection to an agent; tests pass a fake. */
export type AgentClient = Pick<RpcClient, Exclude<keyof RpcClient, symbol>>;

/** A yargs command module with examples. Its handler also gets a `CommandContext`. */
export interface Command<F extends FlagTable = FlagTable> {
  /** The name and the arguments, as yargs has them: `event <name> [payload]`. */
  readonly command: string;
  /** Paragraphs for its help. Its line in the list of commands is in `commands/index.ts`. */
  readonly describe: string;
  readonly builder: F;
  /** What to type after the command, and what that does. */
  readonly examples: readonly (readonly [line: string, meaning: string])[];
  /** True lets flags follow arguments. In Serf's commands the first argument ends them. */
  readonly flagsAnywhere?: boolean;
  /**
   * For a command that takes no arguments: what to type instead when there are some. `ignored` accepts them, as Serf
   * does, because its scripts may rely on that; only a terminal shows a warning.
   */
  readonly stray?: 'ignored' | ((args: readonly string[], program: string) => string);
  /** What a shell offers for each argument. The last one repeats where `command` ends in dots. */
  readonly offers?: readonly Offer[];
  /**
   * Returns the exit code. Throws what `usageError`, `failure` or `explained` make; main prints it.
   *
   * @param given the flags as they were typed, for commands where their order matters
   */
  handler(argv: Arguments<F>, context: CommandContext, given: readonly GivenFlag[]): Promise<number>;
}

/** What yargs calls argv: the value of each flag, and the arguments. */
export type Arguments<F extends FlagTable> = FlagValues<F> & { readonly _: readonly string[] };

/** What a command gets from the process; tests pass a fake. */
export interface CommandContext {
  /** The name this program was called by. */
  readonly program: string;
  readonly env: Environment;
  readonly out: Output;
  /** What stdout is. */
  readonly screen: Screen;
  /** Connects to the agent that the RPC flags, the environment or the defaults name. */
  connect(flags: FlagValues<typeof RPC_FLAGS>): Promise<AgentClient>;
  /** What a shell may offer for the last of `args`, one a line (`completion`). */
  complete(shell: Shell, args: readonly string[]): Promise<readonly string[]>;
  /** Aborts on the first INT or TERM after this call. Before it, these signals end the process. */
  interrupted(): AbortSignal;
}

/** Keeps the literal types of a command's flags. */
export function defineCommand<const F extends FlagTable>(command: Command<F>): Command<F> {
  return command;
}

/** Connects to the agent, and closes the connection whatever happens. */
export async function withAgent<T>(
  context: CommandContext,
  flags: FlagValues<typeof RPC_FLAGS>,
  use: (client: AgentClient) => Promise<T>,
): Promise<T> {
  const client = await context.connect(flags);
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

/** The arguments do not fit: the message on stderr, help on stdout, exit 1. */
export function usageError(message: string): CodedError {
  return new CodedError('ERR_USAGE', message);
}

/** The command could not do its work: the message on stderr, exit 1. */
export function failure(message: string, cause?: unknown): CodedError {
  return new CodedError('ERR_COMMAND', message, { cause });
}

/**
 * Awaits `work`. An error gets Serf's words for this command in front, and the next step at its end.
 *
 * @param steps next steps by the text of the error
 */
export async function explained<T>(
  prefix: string,
  work: Promise<T>,
  steps: Readonly<Record<string, string>> = {},
): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const text = messageOf(error);
    const step = Object.hasOwn(steps, text) ? steps[text] : STEPS[text];
    throw failure(`${prefix}: ${text}${step === undefined ? '' : `; ${step}`}`, error);
  }
}

/** Next steps for errors that any command may meet. */
const STEPS: Readonly<Record<string, string>> = {
  'Authentication required': 'this agent has an RPC auth key: give it with -rpc-auth or SERF_RPC_AUTH',
  'client closed': 'the agent hung up: look at its log',
  'Unsupported command': 'this needs a reeve agent, and this is Serf or an older one',
};

/** Reads `key=value` words into a map, as Serf does. */
export function readTags(args: readonly string[]): Map<string, string> {
  return readPairs(args, (word) => failure(`Error: Invalid tag: '${word}'`));
}

/** Reads `key=value` words: the first `=` splits, and the key must not be empty. `wrong` makes the error for a bad word. */
export function readPairs(args: readonly string[], wrong: (word: string) => Error): Map<string, string> {
  return new Map(
    args.map((word) => {
      const equals = word.indexOf('=');
      if (equals < 1) throw wrong(word);
      return [word.slice(0, equals), word.slice(equals + 1)];
    }),
  );
}

/** Exit codes: Serf's (agent.md 15.1) and two of our own. docs/cli.md lists them. */
export const EXIT = {
  ok: 0,
  error: 1,
  /** `query --strict`: an answer reports failure. */
  failureReported: 3,
  /** `query --strict`: somebody who was asked did not answer. */
  answerMissing: 4,
  /** `run-if-owner`: nobody can say who owns the duty (EX_TEMPFAIL). */
  noOwnerKnown: 75,
  /** The command is missing or unknown. */
  noCommand: 127,
} as const satisfies Record<string, number>;
