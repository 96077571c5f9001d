import { Ring } from '../base/ring.ts';
import type { ClusterEvent, MemberInfo } from '../events/event.ts';
import { eventJson } from '../events/json.ts';
import type { HandlerRuns } from '../feature-api/feature.ts';
import { type Clock, sleep, within } from '../system/platform/clock.ts';
import type { ScriptRun } from '../system/scripts/outcome.ts';
import type { Handler } from './handler.ts';
import { eventOfJson } from './input/event-json.ts';
import { PerEventHandler } from './kinds/per-event-queue.ts';
import type { HandlerRunner } from './runner.ts';

/** How long a restart waits for active runs, and for the queues of persistent handlers. */
const MAX_DRAIN_MS = 30_000;
/** How long events are held for a scheduled restart that has not reached `drain`, for example because it waits for a job. */
const MAX_EARLY_HOLD_MS = 10_000;
const POLL_MS = 25;
/**
 * The maximum number of events that are buffered during a restart. If more events arrive, the oldest events
 * are dropped.
 */
export const MAX_BUFFERED_EVENTS = 4_096;

export interface HandlerRestartParts {
  readonly runner: HandlerRunner;
  readonly clock: Clock;
  readonly self: string;
  readonly warn: (text: string) => void;
}

/**
 * Passes events to the handlers, and ensures that a planned restart neither loses nor repeats an event. While the
 * active runs finish, new events are buffered. The restarted agent handles the queued events, and then the buffered ones.
 */
export class HandlerRestart implements HandlerRuns {
  readonly #parts: HandlerRestartParts;
  readonly #onUserEventBuffered: () => void;
  #held: Ring<ClusterEvent> | undefined;
  #dropped = 0;
  /** The active runs that have requested a restart. */
  readonly #spared = new Set<ScriptRun>();
  #requests = 0;
  #isCancelled = false;
  /** Set from the start of `drain` until the restart is cancelled. */
  #drain: { isOver: boolean } | undefined;
  /**
   * True while this node's own join event must be skipped. The handlers already received that event before the restart.
   */
  #skipsOwnJoin = false;

  constructor(parts: HandlerRestartParts) {
    this.#parts = parts;
    this.#onUserEventBuffered = parts.runner.userEvents.watchBuffer(() => this.#held ?? []);
  }

  dispatch(received: ClusterEvent): void {
    // Remove this node's own join event first. If that event were held, it would be handled after the next restart.
    const event = this.#withoutOwnJoin(received);
    const { runner } = this.#parts;
    if ('members' in event && event.members.length === 0) {
      if (this.#held !== undefined) return;
      for (const handler of runner.handlers) handler.offer?.(event);
    } else if (this.#held === undefined || event.type === 'query') {
      // A query is never held, because only the process that received the query can respond.
      runner.dispatch(event);
    } else {
      if (this.#held.push(event) !== undefined) this.#dropped += 1;
      if (event.type === 'user') this.#onUserEventBuffered();
    }
  }

  #withoutOwnJoin(event: ClusterEvent): ClusterEvent {
    const { self } = this.#parts;
    if (!this.#skipsOwnJoin || !('members' in event) || !event.members.some(({ name }) => name === self))
      return event;
    this.#skipsOwnJoin = false;
    if (event.type !== 'member-join') return event;
    return { ...event, members: event.members.filter(({ name }) => name !== self) };
  }

  /** Reports a change to the state handlers, unless a restart is waiting for the handlers to become idle. */
  wakeEarly(): void {
    if (this.#held === undefined) this.#parts.runner.wakeEarly();
  }

  get isHolding(): boolean {
    return this.#held !== undefined;
  }

  /** True if a run has ever requested a restart of this process. */
  get wasRequested(): boolean {
    return this.#requests > 0;
  }

  callingRun(callers: readonly string[]): ReturnType<HandlerRuns['callingRun']> {
    const found = this.#parts.runner.callingRun(callers);
    return found && { handler: found.handler.spec.name, spare: () => this.spare(found.run) };
  }

  /** Makes any restart wait until the run has ended, which only its timeout limits. Events flow until then. */
  spare(run: ScriptRun): void {
    if (this.#spared.has(run) || this.#drain?.isOver) return;
    this.#spared.add(run);
    this.#requests += 1;
    this.#isCancelled = false;
    if (this.#held !== undefined) this.#release();
    void run.done.then(() => {
      this.#spared.delete(run);
      if (this.#spared.size > 0 || this.#isCancelled) return;
      // Otherwise the handler's next run would start now, only for the restart to terminate it.
      this.#hold();
      this.#parts.clock.after(MAX_EARLY_HOLD_MS, () => this.#drain ?? this.#release());
    });
  }

  async sparedRunsEnded(): Promise<void> {
    for (const run of this.#spared) await run.done;
  }

  /** Starts holding events, and waits until the handlers are idle or the time limit has passed. */
  async drain(): Promise<void> {
    const { runner, clock, warn } = this.#parts;
    const drain = { isOver: false };
    this.#drain = drain;
    while (!drain.isOver) {
      while (this.#spared.size > 0) await this.sparedRunsEnded();
      if (this.#drain !== drain) return;
      const requests = this.#requests;
      this.#hold();
      const over = new AbortController();
      const idle = Promise.all(runner.handlers.map((handler) => untilIdle(clock, handler, over.signal)));
      const isIdle = (await within(clock, MAX_DRAIN_MS, idle)) !== undefined;
      over.abort();
      drain.isOver = requests === this.#requests;
      if (drain.isOver && !isIdle)
        warn(`Handlers are still busy after ${MAX_DRAIN_MS / 1_000}s, so the restart terminates them`);
    }
  }

  #hold(): void {
    this.#held ??= new Ring(MAX_BUFFERED_EVENTS);
    this.#parts.runner.setRestarting(true);
  }

  /** Returns the held events as JSON, for the next process. */
  save(): readonly object[] {
    return this.#takeHeld().map(eventJson);
  }

  /** Handles the held events in this process, because the restart was cancelled. */
  cancel(): void {
    this.#drain = undefined;
    this.#isCancelled = true;
    this.#release();
  }

  #release(): void {
    this.#parts.runner.setRestarting(false);
    for (const event of this.#takeHeld()) this.dispatch(event);
    this.wakeEarly();
  }

  /** Handles the events that the previous process saved. `members` are the live members. */
  resume(saved: unknown, members: readonly MemberInfo[]): void {
    const { runner } = this.#parts;
    this.#skipsOwnJoin = true;
    for (const event of Array.isArray(saved) ? saved.map(eventOfJson) : [])
      if (event !== undefined) runner.dispatch(event);
    runner.memberEvents.resume(members);
  }

  #takeHeld(): readonly ClusterEvent[] {
    if (this.#dropped > 0)
      this.#parts.warn(`Dropped ${this.#dropped} events, because too many arrived during the restart`);
    const events = this.#held?.takeAll() ?? [];
    this.#held = undefined;
    this.#dropped = 0;
    return events;
  }
}

async function untilIdle(clock: Clock, handler: Handler, signal: AbortSignal): Promise<void> {
  if (handler instanceof PerEventHandler) return handler.finish();
  const isBusy = (): boolean => {
    const { running, queued, figures } = handler.status;
    return running > 0 && (handler.spec.kind !== 'persistent' || queued + (figures['in_flight'] ?? 0) > 0);
  };
  while (isBusy() && !signal.aborted) await sleep(clock, POLL_MS, signal);
}
