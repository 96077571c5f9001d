import { NO_BYTES } from '../../base/bytes.ts';
import type { RunProgress } from '../programs/running-program.ts';

export interface RunOutcome {
  readonly ok: boolean;
  /** Human-readable result: `exit status 3`, `signal: killed`, `ended after its timeout of 30s`. */
  readonly exit: string;
  /** The last bytes of stdout. Also includes stderr if stdout and stderr share a stream. */
  readonly output: Uint8Array;
  /** The last bytes of stderr. */
  readonly errors: Uint8Array;
  /** The part of a failure's `exit` that may leave the host. The rest can quote the command line or a module's error. */
  readonly publicExit?: string | undefined;
  /** True if the run failed although the program has done its work, which a retry would repeat. */
  readonly isFinal?: boolean;
  /** True if the run has used up its timeout. */
  readonly isTimedOut?: boolean;
  /** If the program was not started because its network share did not answer in time, a clause that names the share. */
  readonly hungShare?: string;
  /** True if the program was not started, because its `ShareGate` has refused that. */
  readonly isWithheld?: boolean;
}

export const SUCCESS = 'exit status 0';

export function plainOutcome(ok: boolean, exit: string): RunOutcome {
  return { ok, exit, output: NO_BYTES, errors: NO_BYTES };
}

export const AGENT_STOPPING = 'the agent is stopping';

/** One run of a program. `done` never rejects: a failure is logged and returned as a value. */
export interface ScriptRun {
  readonly done: Promise<RunOutcome>;
  /** The run's first process. Undefined if no process has been started. */
  readonly pid?: number | undefined;
  /** Absent if the run has no process of its own. */
  readonly progress?: () => RunProgress;
  /**
   * Terminates the run within `graceMs`. A second call may shorten the grace period. `reason` appears in the outcome
   * after "because", and defaults to `AGENT_STOPPING`.
   */
  stop(graceMs: number, reason?: string): void;
}
