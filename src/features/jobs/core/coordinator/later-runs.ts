import { SUPERSEDED } from '../../../../api/jobs.ts';
import { isUnsupported } from '../../../../base/direct.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { SessionContext } from './context.ts';
import type { LaunchContext } from './launcher.ts';

/** A coordinator that has not run for longer than this may have missed a later run. */
const MAX_PAUSE_MS = 10_000;
const TICK_MS = 1_000;
/** How long a start waits for targets that do not answer. A coordinator that has just returned may not reach them yet. */
const MAX_WAIT_MS = 5_000;

interface Survey {
  /** The targets that have yet to answer. */
  readonly open: Set<string>;
  readonly retryUntil: Millis;
}

/**
 * Stops a guarded run if a target has executed a later run, such as a rollback, while the coordinator was away. The
 * targets are asked at the return, and once more before the next start (docs/protocol/jobs.md).
 */
export class LaterRuns {
  readonly #context: SessionContext & LaunchContext;
  #last: { readonly now: Millis; readonly wall: number } | undefined;
  /** True from a return until a start has waited for a survey. */
  #isDue = false;
  #survey: Survey | undefined;
  /** Set while a start waits for the survey. */
  #release: (() => void) | undefined;

  constructor(context: SessionContext & LaunchContext) {
    this.#context = context;
  }

  returned(now: Millis): void {
    this.#isDue = true;
    this.#begin(now);
  }

  /** Must be called before any queued request is sent. `isStarting` tells whether such a request may start a target. */
  check(now: Millis, isStarting: () => boolean): void {
    const { parts, deadlines, requests } = this.#context;
    const last = this.#last;
    // The monotonic clock stops during a suspend. A step of the wall clock only causes a needless survey.
    const wall = parts.wall();
    this.#last = { now, wall };
    // Without this timer, a run that has nothing to do would look like a pause.
    if (deadlines.at('awake') === undefined) deadlines.set('awake', now + TICK_MS, () => {});
    if (last !== undefined && Math.max(now - last.now, wall - last.wall) > MAX_PAUSE_MS) this.returned(now);
    if (this.#context.stop() !== undefined) this.close();
    else if (this.#isDue && isStarting()) {
      this.#isDue = false;
      this.#release ??= requests.hold();
      this.#begin(now + MAX_WAIT_MS);
    }
  }

  /** Ends the current survey, and lets the waiting requests go. */
  close(): void {
    this.#release?.();
    this.#release = undefined;
    this.#survey = undefined;
  }

  #begin(retryUntil: Millis): void {
    const survey = { open: new Set(this.#context.run.plan.request.targets), retryUntil };
    this.#survey = survey;
    for (const node of survey.open) this.#ask(survey, node);
  }

  #ask(survey: Survey, node: string): void {
    const context = this.#context;
    const { id, job } = context.run.plan.request;
    if (survey !== this.#survey) return;
    context.parts.send(node, 'job-survey', { id, job }, (now, reply) => {
      if (survey !== this.#survey) return;
      if (!(reply instanceof CodedError)) this.#read(node, reply.latest);
      if (reply instanceof CodedError && !isUnsupported(reply) && now < survey.retryUntil)
        context.deadlines.once(now + TICK_MS, () => this.#ask(survey, node));
      else if (survey.open.delete(node) && survey.open.size === 0) this.close();
      context.advance(now);
    });
  }

  #read(node: string, latest: readonly string[]): void {
    const { run, initial, states, fail } = this.#context;
    const { id, targets } = run.plan.request;
    // Without a list of earlier runs, only a run that has followed this run on one target is known to be later.
    const isOrdered = run.earlier !== undefined || states()[targets.indexOf(node)] === 'succeeded';
    const later = (run.earlier ? latest : latest.slice(0, 1)).find(
      (runId) => runId !== id && !run.earlier?.includes(runId) && !initial.overwrite?.includes(runId),
    );
    if (later !== undefined && isOrdered)
      fail({ reason: `the run stopped because ${node} ${SUPERSEDED} ${later}`, isSuperseded: true });
  }
}
