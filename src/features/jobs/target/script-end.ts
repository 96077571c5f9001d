// Describes the end of a script in the same way for a child of the agent and for a transient unit.

import type { JobRequest } from '../../../api/jobs.ts';
import { NO_BYTES } from '../../../base/bytes.ts';
import type { ProgramResult } from '../../../system/programs/running-program.ts';
import { failureText } from '../../../system/scripts/handler-run.ts';
import { type RunOutcome, SUCCESS } from '../../../system/scripts/outcome.ts';
import type { JobSpec } from '../config.ts';
import type { ScriptEnd, ScriptOutput } from '../core/target/parts.ts';
import { NO_REBOOT_EXIT_CODE } from '../core/target/steps.ts';

const UNUSED_ARGUMENTS = `the arguments were not used; to pass them on, add "$@" to the job's 'run' command`;

/** The end of a script, as the run and the run history record it. */
export interface Finished {
  readonly end: ScriptEnd;
  readonly outcome: RunOutcome;
}

interface ScriptFacts extends Pick<JobSpec, 'shown' | 'timeoutMs' | 'reboot'> {
  readonly ignoresArguments: boolean;
}

type Result = Pick<ProgramResult, 'why' | 'exit' | 'survivors'>;

export function factsOf(
  { shown, timeoutMs, usesArguments, reboot }: JobSpec,
  { args }: JobRequest,
): ScriptFacts {
  return { shown, timeoutMs, reboot, ignoresArguments: args.length > 0 && !usesArguments };
}

/** @throws Error if the script could not be started */
export function finishedScript(
  result: Result,
  snapshot: ScriptOutput,
  { shown, timeoutMs, reboot, ignoresArguments }: ScriptFacts,
  explain = (failure: string): string => failure,
): Finished {
  if (result.why === 'finished' && result.exit.type === 'error') throw new Error(result.exit.message);
  const end = endOf(result);
  const needsNoReboot = reboot && end.exitCode === NO_REBOOT_EXIT_CODE;
  const success = needsNoReboot ? `exit status ${NO_REBOOT_EXIT_CODE}; no reboot was needed` : SUCCESS;
  const failure = needsNoReboot ? undefined : failureOf(result, timeoutMs, shown);
  const note = ignoresArguments ? UNUSED_ARGUMENTS : undefined;
  const reason = failure === undefined ? note : explain(failure);
  return {
    end: { ...end, ...snapshot, ...(reason !== undefined && { reason }) },
    outcome: {
      ok: failure === undefined,
      exit: failure ?? success,
      output: snapshot.output,
      errors: NO_BYTES,
    },
  };
}

function failureOf(result: Result, timeoutMs: number, shown: string): string | undefined {
  if (result.survivors?.length) return 'signalled, but some of its processes are still running';
  return result.why === 'stopped' ? 'terminated' : failureText(result, timeoutMs, shown);
}

function endOf({ why, exit, survivors }: Result): Pick<ScriptEnd, 'how' | 'exitCode' | 'survivors'> {
  if (why !== 'finished')
    return { how: why === 'timeout' ? 'timed-out' : 'stopped', ...(survivors && { survivors }) };
  return exit.type === 'code' ? { how: 'exited', exitCode: exit.code } : { how: 'signalled' };
}
