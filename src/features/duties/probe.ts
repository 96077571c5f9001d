import { asBuffer } from '../../base/bytes.ts';
import { messageOf } from '../../base/errors.ts';
import { type Clock, dateOf } from '../../system/platform/clock.ts';
import { failureText, outcomeOf } from '../../system/scripts/handler-run.ts';
import { plainOutcome, type RunOutcome } from '../../system/scripts/outcome.ts';
import type { ProgramRunner } from '../../system/scripts/runner.ts';
import type { NamedProgram } from '../../system/scripts/spec.ts';

/** The longest excerpt of a program's output that goes into an error message. */
const MAX_EXCERPT = 200;

/**
 * The time between SIGTERM and SIGKILL for an interrupted run. The time is short, because `lost` may be waiting to run.
 */
const INTERRUPT_GRACE_MS = 60;

export type ProbeRunner = Pick<ProgramRunner, 'runQuietly'> & {
  readonly history: Pick<ProgramRunner['history'], 'note'>;
};

/** Returns the first non-empty line of a program's output. */
export function firstLine(output: Uint8Array): string {
  return asBuffer(output).toString('utf8').trim().split('\n', 1)[0]?.trim().slice(0, MAX_EXCERPT) ?? '';
}

/**
 * Runs a duty's `verify` or `rank` command. Only failed runs are added to the run history, because the many successful
 * runs would evict the runs of `acquired` and `lost`.
 */
export class DutyProbe {
  readonly #handlers: ProbeRunner;
  readonly #clock: Clock;
  #running: { readonly abort: AbortController; readonly done: Promise<unknown> } | undefined;

  constructor(handlers: ProbeRunner, clock: Clock) {
    this.#clock = clock;
    this.#handlers = handlers;
  }

  /** Resolves when the current run has ended. Undefined if there is no run. */
  get running(): Promise<unknown> | undefined {
    return this.#running?.done;
  }

  /** Terminates the current run, and discards its result. */
  interrupt(): void {
    this.#running?.abort.abort();
  }

  /** Starts a run. Calls `onEnd` with the run's outcome, or with undefined if the run was interrupted. */
  start(
    spec: NamedProgram,
    variables: ReadonlyMap<string, string>,
    onEnd: (outcome?: RunOutcome) => void,
  ): void {
    const abort = new AbortController();
    const at = dateOf(this.#clock);
    const done = this.#handlers
      .runQuietly(spec, variables, abort.signal, INTERRUPT_GRACE_MS)
      .then((result) => outcomeOf(result, failureText(result, spec.timeoutMs, spec.shown)))
      .catch((error: unknown) => plainOutcome(false, messageOf(error)))
      .then((outcome) => {
        this.#running = undefined;
        if (abort.signal.aborted) return onEnd();
        const about = variables.get('SERF_EVENT') ?? '';
        if (!outcome.ok) this.#handlers.history.note({ handler: spec.name, about, at }, outcome);
        return onEnd(outcome);
      });
    this.#running = { abort, done };
  }
}
