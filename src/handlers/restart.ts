import { Ring } from '../base/ring.ts';
import type { ClusterEvent, MemberInfo } from '../events/event.ts';
import { eventJson } from '../events/json.ts';
import { type Clock, sleep, within } from '../system/platform/clock.ts';
import { eventOfJson } from './input/event-json.ts';
import { EventUnit } from './kinds/event-unit.ts';
import type { HandlerUnit } from './unit.ts';

/** How long a restart waits for running and queued handlers. */
const MAX_DRAIN_MS = 30_000;
const POLL_MS = 25;
/**
 * The maximum number of events that are buffered during a restart. If more events arrive, the oldest events
 * are dropped.
 */
export const MAX_HELD_EVENTS = 4_096;

export interface HandlerRestartParts {
  readonly runner: {
    readonly units: readonly HandlerUnit[];
    dispatch(event: ClusterEvent): void;
    wakeEarly(): void;
  };
  readonly clock: Clock;
  readonly self: string;
  readonly warn: (text: string) => void;
}

/**
 * Passes events to the handlers, and ensures that a planned restart neither loses nor repeats an event. While the
 * handlers finish their work, new events are buffered. The restarted agent handles the buffered events.
 */
export class HandlerRestart {
  readonly #parts: HandlerRestartParts;
  #held: Ring<ClusterEvent> | undefined;
  #dropped = 0;
  /**
   * True while this node's own join event must be skipped. The handlers already received that event before the restart.
   */
  #skipsOwnJoin = false;

  constructor(parts: HandlerRestartParts) {
    this.#parts = parts;
  }

  dispatch(received: ClusterEvent): void {
    // Remove this node's own join event first. If that event were held, it would be handled after the next restart.
    const event = this.#withoutOwnJoin(received);
    const { runner } = this.#parts;
    if ('members' in event && event.members.length === 0) {
      if (this.#held !== undefined) return;
      for (const unit of runner.units) if (unit.spec.kind === 'state') unit.offer(event);
    } else if (this.#held === undefined || event.type === 'query') {
      // A query is never held, because only the process that received the query can respond.
      runner.dispatch(event);
    } else if (this.#held.push(event) !== undefined) this.#dropped += 1;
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

  /** Starts holding events, and waits until the handlers are idle or the time limit has passed. */
  async drain(): Promise<void> {
    const { runner, clock, warn } = this.#parts;
    this.#held ??= new Ring(MAX_HELD_EVENTS);
    const over = new AbortController();
    const idle = Promise.all(runner.units.map((unit) => untilIdle(clock, unit, over.signal)));
    if ((await within(clock, MAX_DRAIN_MS, idle)) === undefined)
      warn(`Handlers are still busy after ${MAX_DRAIN_MS / 1_000}s, so the restart terminates them`);
    over.abort();
  }

  /** Returns the held events as JSON, for the next process. */
  save(): readonly object[] {
    return this.#takeHeld().map(eventJson);
  }

  /** Handles the held events in this process, because the restart was cancelled. */
  cancel(): void {
    for (const event of this.#takeHeld()) this.dispatch(event);
    this.wakeEarly();
  }

  /** Handles the events that the previous process saved. */
  resume(saved: unknown, members: readonly MemberInfo[]): void {
    const { runner } = this.#parts;
    this.#skipsOwnJoin = true;
    // As after any start, send the restarted persistent handlers a join event with the current members.
    const alive = members.filter(({ status }) => status === 'alive');
    for (const unit of runner.units)
      if (unit.spec.kind === 'persistent') unit.offer({ type: 'member-join', members: alive });
    for (const event of Array.isArray(saved) ? saved.map(eventOfJson) : [])
      if (event !== undefined) runner.dispatch(event);
  }

  #takeHeld(): readonly ClusterEvent[] {
    if (this.#dropped > 0)
      this.#parts.warn(`Dropped ${this.#dropped} events, because too many arrived during the restart`);
    const events: ClusterEvent[] = [];
    for (let event = this.#held?.shift(); event !== undefined; event = this.#held?.shift())
      events.push(event);
    this.#held = undefined;
    this.#dropped = 0;
    return events;
  }
}

async function untilIdle(clock: Clock, unit: HandlerUnit, signal: AbortSignal): Promise<void> {
  // The status omits runs that are waiting for a retry. Call `finish`, which also waits for such runs.
  if (unit instanceof EventUnit) return unit.finish();
  const isBusy = (): boolean => {
    const { running, queued, figures } = unit.status;
    return running > 0 && (unit.spec.kind !== 'persistent' || queued + (figures['in_flight'] ?? 0) > 0);
  };
  while (isBusy() && !signal.aborted) await sleep(clock, POLL_MS, signal);
}
