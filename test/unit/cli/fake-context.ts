import { Readable } from 'node:stream';
import { bytesOfText } from '../../../src/base/bytes.ts';
import type { QueryReply } from '../../../src/base/requests.ts';
import type { AgentClient, CommandContext } from '../../../src/cli/command.ts';
import { answerShell } from '../../../src/cli/commands/completion/complete.ts';
import { main } from '../../../src/cli/main.ts';
import { terminalText } from '../../../src/cli/output.ts';
import type { Screen } from '../../../src/cli/screen.ts';
import type { ShellClaim } from '../../../src/cli/shell-input.ts';
import { shownText } from '../../../src/cli/style.ts';
import { READER_CAPACITY } from '../../../src/events/application-readers.ts';
import { Subscription } from '../../../src/events/subscription.ts';

/** A command line run in memory against a client made of the given answers. */
export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly closed: number;
}

export interface FakeWorld {
  readonly client?: Partial<AgentClient>;
  readonly connect?: CommandContext['connect'];
  readonly interrupted?: AbortSignal;
  readonly broken?: AbortSignal;
  readonly screen?: Partial<Screen>;
  /** Standard input. The default is an empty stream. */
  readonly stdin?: ReturnType<CommandContext['stdin']>;
  readonly shellClaim?: ShellClaim;
  /** The name the program is called by. */
  readonly program?: string;
  readonly env?: CommandContext['env'];
}

/** What a pipe is to a command. */
const PIPE: Screen = {
  interactive: false,
  showsErrors: false,
  colours: false,
  size: () => ({ columns: 80, rows: 24 }),
  onResize: () => undefined,
  onKeys: () => undefined,
  onExit: () => undefined,
};

/** Runs `agent ...words`. */
export async function run(words: readonly string[], world: FakeWorld = {}): Promise<Outcome> {
  const { context, outcome } = fakeContext(world);
  const code = await main(words, context);
  return { code, ...outcome() };
}

/** For a test that calls a part of a command directly. */
export function fakeContext(world: FakeWorld = {}) {
  const stdout: Uint8Array[] = [];
  const stderr: Uint8Array[] = [];
  let closed = 0;
  const isTerminal = world.screen?.interactive === true;
  const unexpected = (): never => {
    throw new Error('this call was not expected');
  };
  const client: AgentClient = {
    ask: unexpected,
    call: unexpected,
    close: async () => {
      closed += 1;
    },
    coordinate: unexpected,
    event: unexpected,
    forceLeave: unexpected,
    join: unexpected,
    keys: unexpected,
    leave: unexpected,
    members: async () => [],
    membersFiltered: () => client.members(),
    monitor: unexpected,
    previewRenderer: unexpected,
    query: unexpected,
    renderers: unexpected,
    respond: unexpected,
    runRenderer: unexpected,
    services: unexpected,
    stats: unexpected,
    stream: unexpected,
    updateTags: unexpected,
    ...world.client,
  };
  const context: CommandContext = {
    program: world.program ?? 'reeve',
    env: world.env ?? {},
    out: {
      line: (text) => stdout.push(bytesOfText(shownText(`${text}\n`, isTerminal))),
      raw: (words) => stdout.push(bytesOfText(words)),
      data: (bytes) => stdout.push(isTerminal ? bytesOfText(terminalText(bytes)) : bytes),
      error: (text) => stderr.push(bytesOfText(shownText(`${text}\n`, isTerminal))),
      ready: async () => undefined,
      flush: async () => undefined,
      broken: world.broken ?? new AbortController().signal,
    },
    screen: { ...PIPE, ...world.screen },
    stdin: () => world.stdin ?? Readable.from([]),
    shellClaim: () => world.shellClaim,
    connect: world.connect ?? (async () => client),
    parseAgentFlags: async (words) =>
      (await import('../../../src/cli/commands/run.ts')).parseAgentFlags(words),
    complete: (shell, typed) => answerShell(shell, typed, context),
    interrupted: () => world.interrupted ?? new AbortController().signal,
  };
  return { context, client, outcome: () => ({ stdout: text(stdout), stderr: text(stderr), closed }) };
}

function text(parts: readonly Uint8Array[]): string {
  return Buffer.concat(parts).toString();
}

export { member } from '../../support/member.ts';

/** A stream that holds `items` and is over, with `failure` when given. */
export function streamOf<T>(items: readonly T[], failure?: Error): Subscription<T> {
  const stream = new Subscription<T>({ capacity: READER_CAPACITY });
  for (const item of items) stream.offer(item);
  stream.close(failure);
  return stream;
}

/** A stream that has nothing yet and does not end. */
export function silentStream<T>(): Subscription<T> {
  return new Subscription<T>({ capacity: 1 });
}

export function ack(from: string): QueryReply {
  return { type: 'ack', from };
}

export function response(from: string, payload: string | Uint8Array): QueryReply {
  return { type: 'response', from, payload: Buffer.from(payload) };
}
