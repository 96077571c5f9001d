import type { CommandRecord } from '../../../api/renderers.ts';
import { type ProgramEnd, type ProgramOptions, runProgram } from '../../../system/programs/run-program.ts';

/** The number of bytes that are kept from the end of stdout, and also from the end of stderr. */
export const OUTPUT_TAIL_BYTES = 8_192;

export interface CommandRequest extends Omit<ProgramOptions, 'keepBytes' | 'needsAll' | 'realPipes'> {
  /** The step's name in records: `check`, `reload` or `verify`. */
  readonly step: string;
}

/** Runs a command and resolves with its record. Never rejects. */
export async function runCommand({ step, ...options }: CommandRequest): Promise<CommandRecord> {
  const began = performance.now();
  const end = await runProgram({ ...options, keepBytes: OUTPUT_TAIL_BYTES, realPipes: true });
  const outcome = outcomeOf(end, options.timeoutMs);
  const durationMs = Math.round(performance.now() - began);
  const { exit, why, stdout, stderr } = end;
  const exitCode = why === 'finished' && exit.type === 'code' ? exit.code : undefined;
  return {
    step,
    argv: options.argv,
    ok: exitCode === 0,
    outcome,
    ...(exitCode !== undefined && { exitCode }),
    durationMs,
    stdout,
    stderr,
  };
}

function outcomeOf({ exit, why }: ProgramEnd, timeoutMs: number): string {
  if (why === 'timeout') return `timeout after ${timeoutMs / 1_000}s`;
  if (why === 'stopped') return 'terminated because the agent is stopping';
  if (exit.type === 'error') return exit.message;
  if (exit.type === 'signal') return `signal ${exit.signal}`;
  return exit.code === 0 ? 'ok' : `exit ${exit.code}`;
}
