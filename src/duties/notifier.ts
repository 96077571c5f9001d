import type { MemberInfo } from '../events/event.ts';
import type { HandlerRun } from '../handlers/context.ts';
import { dutyWork } from '../handlers/input/duty.ts';
import { backoffAfter } from '../handlers/kinds/retry.ts';
import type { HandlerRunner } from '../handlers/runner.ts';
import type { SupervisedSpec } from '../handlers/supervised.ts';
import { sleep } from '../system/timers.ts';
import type { Duty, DutyTransition } from './core/duty.ts';

/** After this many failed `lost` notifications the duty is released anyway, so that another member can take over. */
const MAX_LOSS_ATTEMPTS = 3;
/** The time between SIGTERM and SIGKILL when the agent must exit immediately. */
const ABANDON_GRACE_MS = 500;
const RETRY = { attempts: 0, backoffMs: 1_000, maxBackoffMs: 60_000, jitter: 0 };

export interface NotifierParts {
  readonly duty: Duty;
  readonly self: () => MemberInfo;
  readonly logError: (text: string) => void;
  readonly handlers: Pick<HandlerRunner, 'begin'>;
  /** Returns the duty's program from the current configuration. */
  readonly program: () => SupervisedSpec | undefined;
  readonly onNotified: () => void;
}

/** Delivers a duty's transitions to its program one at a time, and retries failed notifications. */
export class DutyNotifier {
  readonly #parts: NotifierParts;
  #isNotifying = false;
  #run:
    | { readonly transition: DutyTransition; readonly run: HandlerRun; readonly graceMs: number }
    | undefined;
  /** Interrupts the backoff before a retry. */
  #wake = new AbortController();
  #backoffFor: DutyTransition | undefined;
  /** True if the agent must exit without waiting. */
  #isAbandoned = false;

  constructor(parts: NotifierParts) {
    this.#parts = parts;
  }

  /** Checks for a pending transition, and aborts a notification that has become obsolete. */
  wake(): void {
    const { duty } = this.#parts;
    if (!this.#isNotifying) {
      if (duty.pendingTransition !== undefined) void this.#notify();
      return;
    }
    const { transition, run, graceMs } = this.#run ?? {};
    if (transition === 'acquired' && duty.pendingTransition === 'lost') run?.stop(graceMs ?? 0);
    if (this.#backoffFor !== undefined && duty.pendingTransition !== this.#backoffFor) this.#wake.abort();
  }

  abandon(): void {
    this.#isAbandoned = true;
    this.#run?.run.stop(ABANDON_GRACE_MS);
    this.#wake.abort();
  }

  async #notify(): Promise<void> {
    const { duty, onNotified, logError } = this.#parts;
    this.#isNotifying = true;
    let failures = 0;
    for (let transition = duty.pendingTransition; transition !== undefined && !this.#isAbandoned; ) {
      duty.beginNotify();
      const isDelivered = await this.#runProgram(transition, failures + 1);
      failures = isDelivered ? 0 : failures + 1;
      const isGivenUp = transition === 'lost' && failures >= MAX_LOSS_ATTEMPTS;
      if (isGivenUp)
        logError(
          `Duty '${duty.rule.name}': the 'lost' notification failed ${failures} times; work started for the duty may still be running on this node`,
        );
      if ((isDelivered || isGivenUp) && duty.pendingTransition === transition) {
        duty.endNotify(transition);
        failures = 0;
        onNotified();
      }
      const next = duty.pendingTransition;
      if (next !== transition) failures = 0;
      if (failures > 0 && next !== undefined) await this.#backOff(next, failures);
      transition = duty.pendingTransition;
    }
    this.#isNotifying = false;
  }

  async #runProgram(transition: DutyTransition, attempt: number): Promise<boolean> {
    const { duty, self, handlers, program } = this.#parts;
    const spec = program();
    if (spec === undefined) return true;
    const work = dutyWork({ name: duty.rule.name, transition, epoch: duty.epoch, self: self() });
    const run = handlers.begin(spec, work, attempt === 1 ? 'event' : 'retry', attempt);
    this.#run = { transition, run, graceMs: spec.stopGraceMs };
    const { ok } = await run.done;
    this.#run = undefined;
    return ok;
  }

  async #backOff(transition: DutyTransition, failures: number): Promise<void> {
    this.#wake = new AbortController();
    this.#backoffFor = transition;
    await sleep(backoffAfter(failures, RETRY, 0.5), { signal: this.#wake.signal, ref: false });
    this.#backoffFor = undefined;
  }
}
