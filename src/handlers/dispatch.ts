import { Ring } from '../base/ring.ts';
import type { ClusterEvent, MemberInfo } from '../events/event.ts';
import { eventJson } from '../events/json.ts';
import { hasQueue } from './handler.ts';
import { eventOfJson } from './input/event-json.ts';
import type { HandlerRunner } from './runner.ts';

/** The maximum number of events that are buffered during a restart. If more arrive, the oldest are dropped. */
export const MAX_BUFFERED_EVENTS = 4_096;

/**
 * Passes an event to the folder for its type, which queues it for the handlers, and wakes the state handlers. Never blocks
 * and never throws. After a stop, only the loss of a user event is recorded.
 */
export function deliver(runner: HandlerRunner, event: ClusterEvent): void {
  const { handlers, isStopped } = runner;
  if (event.type === 'user') runner.userEvents.event(event, isStopped);
  if (isStopped) return;
  if ('members' in event) runner.memberEvents.event(event);
  if (event.type === 'query') runner.queries.event(event, handlers.filter(hasQueue));
  for (const handler of handlers) handler.offer?.(event);
}

export interface DispatcherParts {
  readonly runner: HandlerRunner;
  /** This node's name. */
  readonly self: string;
  readonly warn: (text: string) => void;
}

/**
 * The entry point of every event. It delivers the event at once, unless `reeve restart` has paused it. The next process then
 * delivers the buffered events after the queued ones, so that none is lost or repeated.
 */
export class Dispatcher {
  readonly #parts: DispatcherParts;
  readonly #onUserEventBuffered: () => void;
  /** Undefined unless the dispatcher is paused. */
  #buffer: Ring<ClusterEvent> | undefined;
  #dropped = 0;
  /** True from a restart until this node's own join event, which is skipped because the handlers received it before the restart. */
  #skipsOwnJoin = false;

  constructor(parts: DispatcherParts) {
    this.#parts = parts;
    this.#onUserEventBuffered = parts.runner.userEvents.watchBuffer(() => this.#buffer ?? []);
  }

  dispatch(received: ClusterEvent): void {
    // This node's own join is removed before buffering. Otherwise it would be saved, and delivered after the next restart.
    const event = this.#withoutOwnJoin(received);
    const { runner } = this.#parts;
    if ('members' in event && event.members.length === 0) {
      if (!this.isPaused) for (const handler of runner.handlers) handler.offer?.(event);
    } else if (this.#buffer === undefined || event.type === 'query') {
      // A query is never buffered, because only the process that received the query can respond.
      deliver(runner, event);
    } else {
      const dropped = this.#buffer.push(event);
      if (dropped !== undefined) this.#dropped += 1;
      if (dropped?.type === 'user') runner.userEvents.event(dropped, true);
      if (event.type === 'user') this.#onUserEventBuffered();
    }
  }

  /** Reports a change to the state handlers, unless a restart is waiting for the handlers to become idle. */
  wakeEarly(): void {
    if (!this.isPaused) this.#parts.runner.wakeEarly();
  }

  get isPaused(): boolean {
    return this.#buffer !== undefined;
  }

  /** Buffers new events, and keeps the queued ones for the next process. */
  pause(): void {
    this.#buffer ??= new Ring(MAX_BUFFERED_EVENTS);
    this.#parts.runner.setRestarting(true);
  }

  unpause(): void {
    this.#parts.runner.setRestarting(false);
    for (const event of this.#takeBuffer()) this.dispatch(event);
    this.wakeEarly();
  }

  /** Returns the buffered events as JSON, for the next process. */
  save(): readonly object[] {
    return this.#takeBuffer().map(eventJson);
  }

  /** Delivers the events that the previous process saved. `members` are the live members. */
  restore(saved: unknown, members: readonly MemberInfo[]): void {
    const { runner } = this.#parts;
    this.#skipsOwnJoin = true;
    for (const event of Array.isArray(saved) ? saved.map(eventOfJson) : [])
      if (event !== undefined) deliver(runner, event);
    runner.memberEvents.resume(members);
  }

  #withoutOwnJoin(event: ClusterEvent): ClusterEvent {
    const { self } = this.#parts;
    if (!this.#skipsOwnJoin || !('members' in event) || !event.members.some(({ name }) => name === self))
      return event;
    this.#skipsOwnJoin = false;
    if (event.type !== 'member-join') return event;
    return { ...event, members: event.members.filter(({ name }) => name !== self) };
  }

  #takeBuffer(): readonly ClusterEvent[] {
    if (this.#dropped > 0)
      this.#parts.warn(`Dropped ${this.#dropped} events, because too many arrived during the restart`);
    const events = this.#buffer?.takeAll() ?? [];
    this.#buffer = undefined;
    this.#dropped = 0;
    return events;
  }
}
