import { WARNING_LABEL } from '../../base/message.ts';
import { type Clock, sleep } from '../../system/platform/clock.ts';
import { lastLine, type ProgramWork } from '../../system/scripts/handler-run.ts';
import type { ScriptRun } from '../../system/scripts/outcome.ts';
import { backoffAfter } from '../../system/scripts/retry.ts';
import type { ProgramRunner } from '../../system/scripts/runner.ts';
import type { NamedProgram } from '../../system/scripts/spec.ts';
import type { Duty, DutyTransition } from './core/duty.ts';
import { placementOf } from './virtual-ips.ts';

/** After this many failed `lost` notifications the duty is released anyway, so that another member can take over. */
const MAX_LOSS_ATTEMPTS = 3;
/** The time between SIGTERM and SIGKILL when the agent must exit immediately. */
const ABANDON_GRACE_MS = 500;
/**
 * How long an interrupted `acquired` run may take to exit, as a fraction of the lease. The fraction is small, so that
 * `lost` can run before the lease expires.
 */
const LEASE_GRACE_SHARE = 1 / 16;
/** If a program succeeds and its last line on stderr matches this pattern, the agent logs the line as a warning. */
const WARNING = new RegExp(`^: ${WARNING_LABEL}(.+)`);
const RETRY = { attempts: 0, backoffMs: 1_000, maxBackoffMs: 60_000, jitter: 0 };

export interface NotifierParts {
  readonly clock: Clock;
  readonly duty: Duty;
  readonly work: (transition: DutyTransition) => ProgramWork;
  /** Returns the length of the lease that is in effect, or 0 if no lease is in effect. */
  readonly leaseMs: () => number;
  readonly logError: (text: string) => void;
  readonly handlers: Pick<ProgramRunner, 'begin'>;
  /** Returns the duty's programs from the current configuration, in the order in which they run. */
  readonly programs: () => readonly NamedProgram[];
  /** Evaluates the duty again, which may change the duty's pending transition. */
  readonly evaluate: () => void;
}

/** Delivers a duty's transitions to the duty's program one at a time, and retries failed notifications. */
export class DutyNotifier {
  readonly #parts: NotifierParts;
  #isNotifying = false;
  /** The first program of the latest `acquired`, until a `lost` has succeeded. */
  #acquiredBy: NamedProgram | undefined;
  #run:
    | { readonly transition: DutyTransition; readonly run: ScriptRun; readonly graceMs: number }
    | undefined;
  /** Interrupts the backoff before a retry. */
  #wake = new AbortController();
  #backoffFor: DutyTransition | undefined;
  /** True if the agent must exit without waiting. */
  #isAbandoned = false;

  constructor(parts: NotifierParts) {
    this.#parts = parts;
  }

  get isRunningProgram(): boolean {
    return this.#run !== undefined;
  }

  /** True if this host may have a virtual IP that the current program does not know. */
  get hasOldAddress(): boolean {
    const old = placementOf(this.#acquiredBy);
    return old !== '' && old !== placementOf(this.#parts.programs()[0]);
  }

  /** Checks for a pending transition, and aborts a notification that has become obsolete. */
  wake(): void {
    const { duty } = this.#parts;
    if (!this.#isNotifying) {
      if (duty.pendingTransition !== undefined) void this.#notify();
      return;
    }
    const { transition, run, graceMs } = this.#run ?? {};
    if (transition === 'acquired' && duty.pendingTransition === 'lost')
      run?.stop(graceMs ?? 0, 'this node is giving up the duty');
    if (this.#backoffFor !== undefined && duty.pendingTransition !== this.#backoffFor) this.#wake.abort();
  }

  abandon(): void {
    this.#isAbandoned = true;
    this.#run?.run.stop(ABANDON_GRACE_MS);
    this.#wake.abort();
  }

  async #notify(): Promise<void> {
    const { duty, evaluate, logError } = this.#parts;
    this.#isNotifying = true;
    let failures = 0;
    for (let transition = duty.pendingTransition; transition !== undefined && !this.#isAbandoned;) {
      if (duty.isNotificationDeferred) break;
      duty.beginNotify();
      const error = await this.#runPrograms(transition, failures + 1);
      if (this.#isAbandoned) break;
      failures = error === undefined ? 0 : failures + 1;
      // A restart can cause failures, so the next process tries again.
      const isGivenUp = transition === 'lost' && failures >= MAX_LOSS_ATTEMPTS && !duty.isRestarting;
      if (isGivenUp)
        logError(
          `Duty '${duty.rule.name}': the 'lost' notification failed ${failures} times; work started for the duty may still be running on this node`,
        );
      // A run that was interrupted because the transition became obsolete is neither a success nor a failure.
      if (duty.pendingTransition === transition) {
        duty.supervision.record(transition, error);
        if (error === undefined || isGivenUp) {
          duty.endNotify(transition);
          failures = 0;
        }
      }
      evaluate();
      if (failures > 0 && duty.pendingTransition === transition) {
        await this.#backOff(transition, failures);
        evaluate();
      }
      if (duty.pendingTransition !== transition) failures = 0;
      transition = duty.pendingTransition;
    }
    this.#isNotifying = false;
  }

  /**
   * Returns the first error, or undefined if all programs succeeded. Every program receives `lost`, even if an earlier
   * program has failed.
   */
  async #runPrograms(transition: DutyTransition, attempt: number): Promise<string | undefined> {
    const { duty, work, handlers, programs, leaseMs } = this.#parts;
    if (this.#acquiredBy !== undefined && this.hasOldAddress) {
      await this.#releaseOldAddress(this.#acquiredBy);
      if (this.#isAbandoned || duty.pendingTransition !== transition) return undefined;
    }
    if (transition === 'acquired') this.#acquiredBy = programs()[0];
    let error: string | undefined;
    for (const spec of programs()) {
      const run = handlers.begin(spec, work(transition), attempt === 1 ? 'event' : 'retry', attempt);
      const graceMs = Math.min(spec.stopGraceMs, leaseMs() * LEASE_GRACE_SHARE || spec.stopGraceMs);
      this.#run = { transition, run, graceMs };
      const { ok, exit, errors } = await run.done;
      this.#run = undefined;
      if (!ok) error ??= `${exit}${lastLine(errors)}`;
      const warning = ok ? WARNING.exec(lastLine(errors))?.[1] : undefined;
      if (warning !== undefined) this.#parts.logError(`Duty '${duty.rule.name}': ${warning}`);
      const isObsolete = this.#isAbandoned || duty.pendingTransition !== transition;
      if (isObsolete || (!ok && transition === 'acquired')) break;
    }
    if (transition === 'lost' && error === undefined) this.#acquiredBy = undefined;
    return error;
  }

  async #releaseOldAddress(old: NamedProgram): Promise<void> {
    const { duty, work, handlers, logError } = this.#parts;
    const run = handlers.begin(old, work('lost'), 'reload', 1);
    this.#acquiredBy = undefined;
    this.#run = { transition: 'lost', run, graceMs: old.stopGraceMs };
    const { ok, exit, errors } = await run.done;
    this.#run = undefined;
    if (!ok)
      logError(
        `Duty '${duty.rule.name}': cannot release the previous address ${placementOf(old)} (${exit}${lastLine(errors)}), so this host may keep it. Remove it with 'ip address del'`,
      );
  }

  async #backOff(transition: DutyTransition, failures: number): Promise<void> {
    this.#wake = new AbortController();
    this.#backoffFor = transition;
    await sleep(this.#parts.clock, backoffAfter(failures, RETRY, 0.5), this.#wake.signal);
    this.#backoffFor = undefined;
  }
}
