import { asBuffer } from '../../base/bytes.ts';
import { messageOf } from '../../base/errors.ts';
import { exitText } from '../../system/programs.ts';
import { diagnoseCommand } from '../../system/scripts/script-diagnostics.ts';
import { type HandlerRun, plainOutcome, type RunOutcome, SUCCESS } from '../context.ts';
import { type HandlerEnvironment, supervisedEnvironment } from '../input/environment.ts';
import type { SupervisedSpec } from '../supervised.ts';
import type { UnitParts } from '../unit.ts';
import { MAX_OUTPUT_BYTES, ScriptProcess, type ScriptResult } from './script.ts';
import { type SpawnSpec, supervisedLaunch } from './spawn-spec.ts';

/** One run of a handler's program. */
export interface ProgramOptions {
  readonly parts: UnitParts;
  /** The handler in the log, such as `Script 'notify.sh'`. */
  readonly who: string;
  /** What a line about a failure begins with. */
  readonly failed: string;
  /** As configured. A failure also says what is wrong with a file that it names. */
  readonly command: string;
  /** Made when the run begins; what it throws is how the run failed. */
  readonly launch: () => SpawnSpec;
  /** Standard input. */
  readonly input: Uint8Array;
  readonly timeoutMs: number;
  readonly termGraceMs: number;
  readonly onSlow?: (() => void) | undefined;
  /** Tells the log what it printed. */
  readonly logOutput: (result: ScriptResult) => void;
  /** Gets stdout of a run that succeeded and printed something. */
  readonly answer: (output: Uint8Array) => void;
}

/** Runs a program once and logs how it went. Never rejects. */
export async function runHandlerProgram(options: ProgramOptions): Promise<HandlerRun> {
  const { parts, input, timeoutMs, termGraceMs, onSlow } = options;
  try {
    const launch = options.launch();
    const channels = await parts.pool.acquire(input, launch);
    const running = new ScriptProcess({ channels, launch, timeoutMs, termGraceMs, onSlow });
    return {
      done: running.done.then((result) => report(options, result)),
      stop: (graceMs) => running.stop(graceMs),
    };
  } catch (error) {
    const why = messageOf(error);
    parts.context.log('ERR', `${options.failed}: ${why}`);
    return { done: Promise.resolve(plainOutcome(false, why)), stop: () => {} };
  }
}

function report(options: ProgramOptions, result: ScriptResult): RunOutcome {
  const { who, failed, command, timeoutMs, parts } = options;
  const { output, outputBytes, errors } = result;
  const { context } = parts;
  if (outputBytes > MAX_OUTPUT_BYTES) {
    context.log('WARN', `${who} generated ${outputBytes} bytes of output, truncated to ${MAX_OUTPUT_BYTES}`);
  }
  options.logOutput(result);
  if (result.outputHeld) {
    context.log('INFO', `${who} has exited; what it left running prints for nobody now`);
  }
  const failure = failureText(result, timeoutMs, command);
  if (failure !== undefined) context.log('ERR', `${failed}: ${failure}${lastLine(errors)}`);
  else if (output.length > 0) options.answer(output);
  return outcomeOf(result, failure);
}

/** A run as it is recorded; `failure` is undefined for a success. */
export function outcomeOf({ output, errors }: ScriptResult, failure: string | undefined): RunOutcome {
  return { ok: failure === undefined, exit: failure ?? SUCCESS, output, errors };
}

/**
 * Why a run failed, in Serf's words where it has them, and what is wrong with a script that `command` names; undefined for a
 * success.
 */
function failureText({ why, exit }: ScriptResult, timeoutMs: number, command: string): string | undefined {
  if (why === 'timeout') return `ended after its timeout of ${timeoutMs / 1000}s`;
  if (why === 'stopped') return 'ended because the agent stops';
  const diagnosis = exit.type === 'code' ? diagnoseCommand(command, exit.code) : undefined;
  return diagnosis === undefined ? exitText(exit) : `${exitText(exit)}; ${diagnosis}`;
}

/** The longest excerpt of an error output that goes into the log. */
const MAX_EXCERPT = 200;

/** What a program said last before it failed is mostly why. */
export function lastLine(errors: Uint8Array): string {
  const line = asBuffer(errors).toString('utf8').trimEnd().split('\n').at(-1)?.trim() ?? '';
  return line === '' ? '' : `: ${line.slice(-MAX_EXCERPT)}`;
}

/** What one run of a supervised handler is about. */
export interface SupervisedWork {
  readonly input: Uint8Array;
  /** Variables that say it. */
  readonly about: ReadonlyMap<string, string>;
  /** The same for the log. */
  readonly subject: string;
  readonly answer?: (output: Uint8Array) => void;
}

/** Runs a supervised handler's program once; its stdout and stderr are kept apart. */
export function runSupervised(
  spec: SupervisedSpec,
  parts: UnitParts,
  { input, about, subject, answer = () => {} }: SupervisedWork,
): Promise<HandlerRun> {
  const who = `Handler '${spec.name}'`;
  return runHandlerProgram({
    parts,
    who,
    failed: `${who} failed on ${subject}`,
    command: spec.command.join(' '),
    launch: () => launchOf(spec, about, parts),
    input,
    timeoutMs: spec.timeoutMs,
    termGraceMs: spec.stopGraceMs,
    logOutput: ({ output, errors }) => {
      for (const [name, bytes] of Object.entries({ stdout: output, stderr: errors })) {
        const text = asBuffer(bytes).toString('utf8');
        if (text !== '') parts.context.log('DEBUG', `${who} ${name}: ${text}`);
      }
    },
    answer,
  });
}

/** What a supervised handler's program starts with: its own user, directory and environment. */
export function launchOf(
  spec: SupervisedSpec,
  about: ReadonlyMap<string, string>,
  parts: UnitParts,
): SpawnSpec {
  return supervisedLaunch(spec, environmentOf(spec, about, parts));
}

/** A supervised handler's environment without what it inherits. */
export function supervisedVariables(
  spec: SupervisedSpec,
  about: ReadonlyMap<string, string>,
  { context }: UnitParts,
): Readonly<Record<string, string>> {
  return environmentOf(spec, about, { context, inherited: {} });
}

function environmentOf(
  spec: SupervisedSpec,
  about: ReadonlyMap<string, string>,
  { context, inherited }: Pick<UnitParts, 'context' | 'inherited'>,
): HandlerEnvironment {
  return supervisedEnvironment(
    { inherited, secretNames: context.secretNames, self: context.self() },
    { rule: spec.environment, user: spec.user, about: [...about, ['REEVE_HANDLER', spec.name]] },
  );
}
