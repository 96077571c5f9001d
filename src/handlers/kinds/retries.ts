import type { Millis } from '../../base/machine.ts';
import { sleep } from '../../system/platform/clock.ts';
import type { RunOutcome } from '../../system/scripts/outcome.ts';
import { backoffAfter, triesAgain } from '../../system/scripts/retry.ts';
import type { NamedHandlerSpec } from '../config/named-handler.ts';
import type { HandlerContext } from '../context.ts';
import { isMemberJob, type Job } from '../handler.ts';

/** While other work waits, a run that takes longer than this gets only one of the default retries. */
const MAX_QUICK_RUN_MS: Millis = 1_000;

interface Owner {
  readonly spec: Pick<NamedHandlerSpec, 'retry' | 'memberAttempts'>;
  /** True if an event or a stop waits for the active jobs. */
  readonly isAwaited: boolean;
}

/** Decides whether and when a handler repeats a failed run. Unlike configured retries, the default ones yield to waiting work. */
export class Retries {
  readonly #owner: Owner;
  readonly #context: Pick<HandlerContext, 'clock' | 'random'>;
  #backoffs = new AbortController();
  #hasDefaultBackoff = false;

  constructor(owner: Owner, context: Pick<HandlerContext, 'clock' | 'random'>) {
    this.#owner = owner;
    this.#context = context;
  }

  /** Returns when the next attempt may start, on the host's monotonic clock, or undefined if there is none. */
  nextAt(job: Job, outcome: RunOutcome, attempt: number, tookMs: Millis): Millis | undefined {
    if (outcome.ok || outcome.isFinal) return undefined;
    const { retry, memberAttempts = retry.attempts } = this.#owner.spec;
    const isDefault = this.#isDefault(job);
    const delaysOthers = this.#owner.isAwaited && attempt > 1 && tookMs > MAX_QUICK_RUN_MS;
    if (isDefault && (outcome.isTimedOut || delaysOthers)) return undefined;
    if (!triesAgain(attempt, isDefault ? { ...retry, attempts: memberAttempts } : retry)) return undefined;
    const { clock, random } = this.#context;
    return clock.hostNow() + backoffAfter(attempt, retry, random.float());
  }

  /** Waits for the next attempt. Returns false if the wait was interrupted, and must be repeated. */
  async backOff(job: Job, retryAt: Millis): Promise<boolean> {
    if (this.#isDefault(job)) {
      if (this.#owner.isAwaited) return true;
      this.#hasDefaultBackoff = true;
    }
    const { clock } = this.#context;
    const { signal } = this.#backoffs;
    await sleep(clock, Math.max(0, retryAt - clock.hostNow()), signal);
    return !signal.aborted;
  }

  /** Ends the backoffs of the default retries if other work waits. */
  yieldToWaiting(): void {
    if (this.#hasDefaultBackoff && this.#owner.isAwaited) this.interrupt();
  }

  interrupt(): void {
    this.#backoffs.abort();
    this.#backoffs = new AbortController();
    this.#hasDefaultBackoff = false;
  }

  #isDefault(job: Job): boolean {
    return this.#owner.spec.memberAttempts !== undefined && isMemberJob(job);
  }
}
