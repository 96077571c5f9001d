import type { RunCause } from '../../api/handlers.ts';
import { messageOf } from '../../base/errors.ts';
import type { ProgramResult } from '../programs/running-program.ts';
import type { ProgramWork } from './handler-run.ts';
import type { RunHistory, RunStart } from './history.ts';
import type { RunOutcome, ScriptRun } from './outcome.ts';
import { AGENT_STOPPING, plainOutcome } from './outcome.ts';
import type { NamedProgram } from './spec.ts';

/** Runs the programs of checks and duties with the agent's pipes, environment and run history. */
export interface ProgramRunner {
  readonly history: RunHistory;
  /** Starts a run that is logged and recorded in the run history. */
  begin(spec: NamedProgram, work: ProgramWork, cause: RunCause, attempt: number): ScriptRun;
  /**
   * Runs a program without logging or recording the run. Rejects if the program is not allowed to run or cannot be
   * started. If `until` aborts, the program is terminated within `abortGraceMs`.
   */
  runQuietly(
    spec: NamedProgram,
    about: ReadonlyMap<string, string>,
    until: AbortSignal,
    abortGraceMs?: number,
  ): Promise<ProgramResult>;
}

/**
 * Starts a run, and records the run's start and end in the run history. The run can be stopped even before it has
 * started. Never rejects.
 *
 * @param isUrgent true if the run must not wait for its record to reach the disk
 */
export function recordedRun(
  history: RunHistory,
  start: RunStart,
  begin: () => ScriptRun | Promise<ScriptRun>,
  isUrgent = false,
): ScriptRun {
  const { id, saved } = history.begin(start);
  let run: ScriptRun | undefined;
  let stopped: { readonly graceMs: number; readonly reason: string } | undefined;
  const stopIfRequested = (): void => stopped && run?.stop(stopped.graceMs, stopped.reason);
  const execute = async (): Promise<RunOutcome> => {
    await (isUrgent ? undefined : saved);
    if (stopped !== undefined) return plainOutcome(false, `not started because ${stopped.reason}`);
    run = await begin();
    if (run.progress !== undefined) history.follow(id, run.progress);
    stopIfRequested();
    return await run.done;
  };
  const note = (outcome: RunOutcome): RunOutcome => {
    history.end(start.handler, id, outcome);
    return outcome;
  };
  const done = execute().then(note, (error: unknown) => note(plainOutcome(false, messageOf(error))));
  return {
    done,
    get pid() {
      return run?.pid;
    },
    stop(graceMs, reason = AGENT_STOPPING) {
      stopped = { graceMs, reason };
      stopIfRequested();
    },
  };
}
