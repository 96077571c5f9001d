import type { HandlerStatus, RunCause } from '../../api/handlers.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { Ring } from '../../base/ring.ts';
import type { ClusterEvent } from '../../events/event.ts';
import { sleep } from '../../system/platform/clock.ts';
import type { ProgramRun, RunOutcome } from '../../system/scripts/outcome.ts';
import { backoffAfter, triesAgain } from '../../system/scripts/retry.ts';
import { recordedRun } from '../../system/scripts/runner.ts';
import { handlerInput } from '../../system/scripts/stdin.ts';
import { isSkipped, SKIPPED_AS_STALE, skippedText } from '../input/stale.ts';
import type { SupervisedSpec } from '../supervised.ts';
import { type DryRun, type HandlerUnit, notConcerned, type UnitParts, type UnitSpec } from '../unit.ts';
import { BacklogNotice } from './backlog.ts';

export interface Job {
  readonly event: ClusterEvent;
  readonly cause: RunCause;
  /**
   * Called with the outcome of the job's last run. Called with undefined instead if the job was dropped before that
   * run.
   */
  readonly settled?: (outcome: RunOutcome | undefined) => void;
}

export interface EventWork {
  readonly spec: UnitSpec & Pick<SupervisedSpec, 'queue' | 'concurrency' | 'retry' | 'skipStale'>;
  /**
   * Filters an event for this handler. The handler runs once for each returned event. The returned events contain only
   * the members that the handler selects.
   */
  readonly concerns: (event: ClusterEvent) => readonly ClusterEvent[];
  readonly run: (job: Job) => ProgramRun | Promise<ProgramRun>;
  /** Returns the environment variables that a run gets in addition to those inherited from the agent. */
  readonly environment: (event: ClusterEvent) => Readonly<Record<string, string>>;
}

/**
 * A handler that runs once per event. Runs start in event order, and the concurrency limit caps how many run at once.
 * Failed runs are retried with backoff. The queue is bounded. Dropped events are counted, and the start and end of an
 * overflow are logged.
 */
export class EventUnit implements HandlerUnit {
  readonly spec: EventWork['spec'];
  readonly #work: EventWork;
  readonly #parts: UnitParts;
  readonly #backlog: BacklogNotice;
  readonly #waiting: Ring<Job>;
  readonly #running = new Set<ProgramRun>();
  /** Aborting this controller prevents any failed run from being retried. */
  readonly #abortController = new AbortController();
  #workers = 0;
  #idle: (() => void)[] = [];
  #runs = 0;
  #failures = 0;
  #dropped = 0;

  constructor(work: EventWork, parts: UnitParts) {
    this.spec = work.spec;
    this.#work = work;
    this.#parts = parts;
    this.#waiting = new Ring(work.spec.queue.limit);
    this.#backlog = new BacklogNotice(work.spec, (text) => parts.context.log('WARN', text));
  }

  get status(): HandlerStatus {
    const queued = this.#waiting.size;
    const running = this.#running.size;
    return {
      state: running > 0 ? 'running' : queued > 0 ? 'retrying' : 'idle',
      queued,
      running,
      runs: this.#runs,
      failures: this.#failures,
      dropped: this.#dropped,
      holds: [],
      figures: {},
    };
  }

  offer(event: ClusterEvent): void {
    for (const part of this.#work.concerns(event)) {
      if (isSkipped(this.spec, part)) this.#parts.context.log('INFO', skippedText(this.spec.name, part));
      else this.#push({ event: part, cause: 'event' });
    }
  }

  again(event: ClusterEvent | undefined, cause: RunCause): Promise<RunOutcome | undefined> {
    if (event === undefined) return Promise.resolve(undefined);
    return new Promise((settled) => this.#push({ event, cause, settled }));
  }

  dryRun(event: ClusterEvent | undefined): DryRun {
    const parts = event === undefined ? [] : this.#work.concerns(event);
    const [first] = parts;
    if (first === undefined || isSkipped(this.spec, first)) {
      const verdict = `would not run: ${first === undefined ? notConcerned(event) : SKIPPED_AS_STALE}`;
      return { verdict, runs: false, environment: {}, input: NO_BYTES };
    }
    const times = parts.length === 1 ? 'once' : `${parts.length} times, once for each filter that matches`;
    return {
      verdict: `would run ${times}`,
      runs: true,
      environment: this.#work.environment(first),
      input: handlerInput(first),
    };
  }

  async finish(): Promise<void> {
    if (this.#workers > 0) await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  clear(): void {
    const lost = this.#waiting.size;
    if (lost > 0) {
      this.#parts.context.log(
        'WARN',
        `Dropped ${lost} events that were queued for handler '${this.spec.name}'`,
      );
    }
    this.#dropped += lost;
    for (let job = this.#waiting.shift(); job !== undefined; job = this.#waiting.shift()) {
      job.settled?.(undefined);
    }
    this.#abortController.abort();
  }

  stop(graceMs: number): void {
    this.#abortController.abort();
    for (const run of this.#running) run.stop(graceMs);
  }

  #push(job: Job): void {
    const { queue, concurrency } = this.spec;
    const isRefused = queue.overflow === 'drop-newest' && this.#waiting.size >= queue.limit;
    const lost = isRefused ? job : this.#waiting.push(job);
    if (lost !== undefined) {
      this.#backlog.lost();
      this.#dropped += 1;
      lost.settled?.(undefined);
    }
    if (this.#workers < concurrency) void this.#drain();
  }

  async #drain(): Promise<void> {
    this.#workers += 1;
    for (let job = this.#waiting.shift(); job !== undefined; job = this.#waiting.shift()) {
      await this.#execute(job);
    }
    this.#workers -= 1;
    if (this.#workers > 0) return;
    for (const resolve of this.#idle.splice(0)) resolve();
    this.#backlog.caughtUp();
  }

  async #execute(job: Job): Promise<void> {
    const { name, retry } = this.spec;
    const { signal } = this.#abortController;
    let outcome: RunOutcome;
    for (let attempt = 1; ; attempt += 1) {
      const start = { handler: name, cause: job.cause, attempt, about: job.event };
      const run = recordedRun(this.#parts.history, start, () => this.#work.run(job));
      this.#running.add(run);
      outcome = await run.done;
      this.#running.delete(run);
      this.#runs += 1;
      if (!outcome.ok) this.#failures += 1;
      if (outcome.ok || signal.aborted || !triesAgain(attempt, retry)) break;
      const { clock, random } = this.#parts.context;
      await sleep(clock, backoffAfter(attempt, retry, random.float()), signal);
      if (signal.aborted) break;
    }
    job.settled?.(outcome);
  }
}
