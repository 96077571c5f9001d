import type { ChildProcess } from 'node:child_process';
import { closeSync } from 'node:fs';
import { asBuffer } from '../../base/bytes.ts';
import { codeOf } from '../errors.ts';
import { requireSpawnDescriptors } from './descriptors.ts';
import { type OutputEnds, openOutputPair, outputStream } from './pipes.ts';
import { type ProgramExit, RunningProgram, type StartedProgram } from './running-program.ts';
import { diagnoseScript } from './script-diagnostics.ts';
import { refuseForeignProgram } from './script-files.ts';
import { spawnProgram } from './spawn.ts';

/** Delay between TERM and KILL for a program that timed out. */
const KILL_GRACE_MS = 2_000;

export type { ProgramExit };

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
  const { timeoutMs, signal, keepBytes, needsAll = false } = options;
  const pipes = options.realPipes === true ? await openOutputPair() : undefined;
  let printedBytes = 0;
  const isTooMuch = (): boolean => needsAll && printedBytes > keepBytes;
  const running: RunningProgram = new RunningProgram({
    channels: { spawn: () => start(options, pipes), release() {} },
    timeoutMs: Math.max(1, timeoutMs),
    termGraceMs: KILL_GRACE_MS,
    keepBytes,
    isCommand: true,
    onOutput({ length }) {
      printedBytes += length;
      if (isTooMuch()) running.stop(KILL_GRACE_MS);
    },
  });
  const { exit, why, output, errors } = await running.doneOrStopped(signal, KILL_GRACE_MS);
  const stdout = asBuffer(output).toString();
  const stderr = asBuffer(errors).toString();
  return { exit, why: isTooMuch() ? 'too-much' : why, stdout, stderr };
}

function start(
  { argv, env, descriptors = [] }: ProgramOptions,
  pipes?: readonly OutputEnds[],
): StartedProgram {
  const [program = '', ...args] = argv;
  try {
    refuseForeignProgram(argv);
    if (pipes === undefined) requireSpawnDescriptors();
    const writers = pipes?.map(({ writer }) => writer) ?? (['pipe', 'pipe'] as const);
    const child = spawnProgram(program, args, {
      env: { ...env },
      stdio: ['ignore', ...writers, ...descriptors],
      detached: true,
    });
    const exited = exitOf(child, (error) => notStarted(program, env['PATH'], error));
    const outputs =
      pipes?.map(outputStream) ?? [child.stdout, child.stderr].flatMap((stream) => stream ?? []);
    return { exited, group: child.pid, outputs, pipes: [], input: undefined };
  } catch (error) {
    for (const { reader } of pipes ?? []) closeSync(reader);
    throw error;
  } finally {
    for (const { writer } of pipes ?? []) closeSync(writer);
  }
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
