import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync } from 'node:fs';
import { messageOf } from '../base/errors.ts';
import { codeOf } from './errors.ts';
import { type GroupTermination, terminateGroup } from './groups.ts';
import { leaveOutputs, OUTPUT_GRACE_MS, OutputTail } from './outputs.ts';
import { openOutputPair, outputStream } from './pipes.ts';
import { startProgramTimeout } from './program-timeout.ts';
import { diagnoseScript } from './scripts/script-diagnostics.ts';
import { refuseForeignProgram } from './scripts/script-files.ts';
import { yieldToEventLoop } from './time-slices.ts';
import { within } from './timers.ts';

/** Delay between TERM and KILL for a program that timed out. */
const KILL_GRACE_MS = 2_000;

export type ProgramExit =
  | { readonly type: 'code'; readonly code: number }
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals }
  /** The program never started, or its exit status is unknown. */
  | { readonly type: 'error'; readonly message: string };

export type Environment = Readonly<Record<string, string | undefined>>;

export interface ProgramOptions {
  /** The program and its arguments. No shell is involved. */
  readonly argv: readonly string[];
  readonly env: Environment;
  readonly timeoutMs: number;
  /** Terminates the program early, as a timeout would. */
  readonly signal?: AbortSignal | undefined;
  /** How many bytes are kept from the end of each output stream. */
  readonly keepBytes: number;
  /** True if the complete output is required. A program that prints more than `keepBytes` is then terminated. */
  readonly needsAll?: boolean;
  /** True to use real pipes instead of Node's sockets, so that a command can open `/dev/stdout` or `/dev/stderr`. */
  readonly realPipes?: boolean;
  /** Descriptors to pass to the program, numbered from 3. */
  readonly descriptors?: readonly number[];
}

export interface ProgramEnd {
  readonly exit: ProgramExit;
  /** Whether the program exited on its own, or why it was terminated. */
  readonly why: 'finished' | 'timeout' | 'stopped' | 'too-much';
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a program in its own process group and resolves when the program has exited. Never rejects. Does not wait for
 * processes that the program leaves running. If the program has to be terminated, its whole process group is
 * terminated.
 */
export async function runProgram(options: ProgramOptions): Promise<ProgramEnd> {
  const { argv, env, timeoutMs, signal, keepBytes, needsAll = false } = options;
  const [program = '', ...args] = argv;
  const stdout = new OutputTail(keepBytes);
  const stderr = new OutputTail(keepBytes);
  let why: ProgramEnd['why'] = 'finished';
  let ending: GroupTermination | undefined;
  const ended = (exit: ProgramExit): ProgramEnd => ({
    exit,
    why,
    stdout: stdout.text(),
    stderr: stderr.text(),
  });
  const pipes = options.realPipes === true ? await openOutputPair() : undefined;
  const streams = pipes?.map(outputStream);
  let child: ChildProcess;
  try {
    refuseForeignProgram(argv);
    const writers = pipes?.map(({ writer }) => writer) ?? (['pipe', 'pipe'] as const);
    const stdio = ['ignore', ...writers, ...(options.descriptors ?? [])] as const;
    child = spawn(program, args, { env: { ...env }, stdio: [...stdio], detached: true });
  } catch (error) {
    for (const stream of streams ?? []) stream.destroy();
    return ended({ type: 'error', message: messageOf(error) });
  } finally {
    for (const { writer } of pipes ?? []) closeSync(writer);
  }
  const outputs = streams ?? [child.stdout, child.stderr];
  const end = (reason: ProgramEnd['why']): void => {
    if (ending !== undefined || child.pid === undefined) return;
    why = reason;
    ending = terminateGroup(child.pid, KILL_GRACE_MS);
  };
  const onAbort = (): void => end('stopped');
  const cancelTimeout = startProgramTimeout(child.pid, timeoutMs, () => end('timeout'));
  signal?.addEventListener('abort', onAbort, { once: true });
  if (signal?.aborted === true) onAbort();
  outputs[0]?.on('data', (chunk: Uint8Array) => {
    stdout.push(chunk);
    if (needsAll && stdout.total > keepBytes) end('too-much');
  });
  outputs[1]?.on('data', (chunk: Uint8Array) => stderr.push(chunk));
  for (const output of outputs) output?.on('error', () => {});
  const closed = Promise.all(
    outputs.map((output) => output && new Promise((resolve) => output.once('close', resolve))),
  );
  const exit = await exitOf(child, (error) => notStarted(program, env['PATH'], error));
  cancelTimeout();
  signal?.removeEventListener('abort', onAbort);
  // The children of a terminated program must not outlive that program.
  ending?.shortenGrace(0);
  await ending?.gone;
  await within(OUTPUT_GRACE_MS, closed);
  // After an event loop stall, Node.js runs expired timers before it reads pipes, so output may still be unread.
  await yieldToEventLoop();
  leaveOutputs(outputs);
  return ended(exit);
}

export function exitOf(child: ChildProcess, whyNot: (error: Error) => string): Promise<ProgramExit> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve({ type: 'error', message: whyNot(error) }));
    child.once('exit', (code, signal) =>
      resolve(signal === null ? { type: 'code', code: code ?? 0 } : { type: 'signal', signal }),
    );
  });
}

function notStarted(program: string, path: string | undefined, error: Error): string {
  const hint = diagnoseScript(program, { path });
  if (hint !== undefined) return hint;
  return codeOf(error) === 'ENOENT'
    ? `'${program}' is not installed or not on the PATH`
    : `cannot start: ${error.message}`;
}

/** Go's signal names, which Serf prints. */
export const GO_SIGNAL_NAMES: Readonly<Partial<Record<NodeJS.Signals, string>>> = {
  SIGHUP: 'hangup',
  SIGINT: 'interrupt',
  SIGQUIT: 'quit',
  SIGILL: 'illegal instruction',
  SIGTRAP: 'trace/breakpoint trap',
  SIGABRT: 'aborted',
  SIGBUS: 'bus error',
  SIGFPE: 'floating point exception',
  SIGKILL: 'killed',
  SIGUSR1: 'user defined signal 1',
  SIGSEGV: 'segmentation fault',
  SIGUSR2: 'user defined signal 2',
  SIGPIPE: 'broken pipe',
  SIGALRM: 'alarm clock',
  SIGTERM: 'terminated',
};

/** Serf's wording for a failed exit: `exit status 3`, `signal: killed`. Undefined on success. */
export function exitText(exit: ProgramExit): string | undefined {
  switch (exit.type) {
    case 'code':
      return exit.code === 0 ? undefined : `exit status ${exit.code}`;
    case 'signal':
      return `signal: ${GO_SIGNAL_NAMES[exit.signal] ?? exit.signal}`;
    case 'error':
      return exit.message;
  }
}
