import type { Millis } from '../base/machine.ts';
import { BufferedMembers } from './coalesce-members.ts';
import { UserEventWindows, type UserWindowConfig } from './coalesce-windows.ts';
import type { ClusterEvent, MemberEvent, UserEvent } from './event.ts';
import { MAX_RELEASED_EVENTS, WaitingEvents } from './waiting-events.ts';

/**
 * The first membership change after a quiet period is buffered for this many milliseconds. The delay is long enough to
 * group related changes, such as the changes in one datagram. The delay is also too short to be noticeable.
 */
const MEMBER_LEAD_MS = 20;

export interface CoalesceConfig extends UserWindowConfig {
  /** The maximum delay and the quiet period for coalescing member events. If either value is 0, coalescing is off. */
  readonly coalescePeriodMs: number;
  readonly quiescentPeriodMs: number;
}

type OnDiscard = (now: Millis, name: string, count: number) => void;

/**
 * Merges bursts of events (serf.md 15.3). Unlike Serf's coalescer, this class never hides or repeats a member's
 * transition. If a join and an update fall in one window, both are emitted, in order. Before a non-coalescing user
 * event is emitted, the buffered events with the same name are released. User events stay in order, so a
 * non-coalescing event waits for the earlier events of other names.
 * Queries are never buffered. The first membership change after a quiet period is buffered only briefly, so that handlers react
 * immediately. `userEventHoldMs` does the same for user events.
 */
export class Coalescer {
  readonly #sink: (event: ClusterEvent) => void;
  readonly #onDiscard: OnDiscard | undefined;
  readonly #memberWindow: QuietWindow;
  readonly #members = new BufferedMembers();
  readonly #users: UserEventWindows;
  /** The user events that are not subject to coalescing, but must follow a buffered event. */
  readonly #waiting = new WaitingEvents();

  /** `sink` receives the released events, in order. `onDiscard` is called if user events lose to another payload. */
  constructor(config: CoalesceConfig, sink: (event: ClusterEvent) => void, onDiscard?: OnDiscard) {
    this.#sink = sink;
    this.#onDiscard = onDiscard;
    this.#memberWindow = new QuietWindow(config.coalescePeriodMs, config.quiescentPeriodMs, MEMBER_LEAD_MS);
    this.#users = new UserEventWindows(config);
  }

  /** Releases the events whose window has ended by `now`, then buffers or emits the new event. */
  accept(now: Millis, event: ClusterEvent): void {
    this.tick(now);
    switch (event.type) {
      case 'query':
        this.#sink(event);
        return;
      case 'user':
        this.#acceptUser(now, event);
        // The new event may have replaced an event that overdue events were waiting for.
        this.tick(now);
        return;
      default:
        this.#acceptMembers(now, event);
    }
  }

  /** Releases the events of every coalescing window that ends at or before `now`. */
  tick(now: Millis): void {
    if (this.#memberWindow.deadline() <= now) this.#flushMembers();
    if (this.#users.deadline() <= now) this.#emitInOrder(this.#users.takeDue(now));
  }

  get bufferedUserEvents(): readonly UserEvent[] {
    return [...this.#users.events, ...this.#waiting.events];
  }

  get hasUserEvents(): boolean {
    return this.#users.deadline() < Number.POSITIVE_INFINITY;
  }

  /** Releases all buffered events when the node stops. */
  flush(_now: Millis): void {
    this.#flushMembers();
    this.#emitInOrder(this.#users.takeAll());
  }

  /** The time when `tick` must next be called; `Infinity` while nothing is buffered. */
  nextDeadline(): Millis {
    return Math.min(this.#memberWindow.deadline(), this.#users.deadline());
  }

  #acceptMembers(now: Millis, event: MemberEvent): void {
    if (!this.#memberWindow.enabled) {
      this.#sink(event);
      return;
    }
    for (const member of event.members) {
      if (this.#members.full) this.#flushMembers();
      this.#members.add(event.type, member);
      this.#memberWindow.touch(now);
    }
  }

  #acceptUser(now: Millis, event: UserEvent): void {
    if (!event.coalesce || !this.#users.enabled) {
      this.#emitInOrder([...this.#users.takeName(event.name), event]);
      if (this.#waiting.events.length >= MAX_RELEASED_EVENTS) this.#emitInOrder(this.#users.takeAll());
      return;
    }
    if (this.#users.full) this.#emitInOrder(this.#users.takeAll());
    const ended = this.#users.takeEnded(now, event.name);
    const discarded = this.#users.add(now, event);
    if (discarded > 0) this.#onDiscard?.(now, event.name, discarded);
    this.#emitInOrder(ended);
  }

  #flushMembers(): void {
    this.#memberWindow.close();
    for (const event of this.#members.take()) this.#sink(event);
  }

  /** Emits these events and the waiting events, except for those that must still follow a buffered event. */
  #emitInOrder(events: readonly UserEvent[]): void {
    for (const event of events) this.#waiting.add(event);
    if (this.#waiting.events.length === 0) return;
    const limit = this.#users.isLikeSerf ? Number.POSITIVE_INFINITY : this.#users.oldestTime;
    for (let next = this.#waiting.takeUpTo(limit); next !== undefined; next = this.#waiting.takeUpTo(limit))
      this.#sink(next);
  }
}

/**
 * The coalescing window, during which events are buffered. The window ends `quiescentMs` after the last event or
 * `periodMs` after the first event, whichever is earlier (serf.md 15.3). The first window after a
 * quiet period lasts only `leadMs`, so that a single event is barely delayed. The window at startup always has the full
 * length, to collect the initial members.
 */
class QuietWindow {
  readonly #periodMs: number;
  readonly #quiescentMs: number;
  readonly #leadMs: number;
  #endedAt: Millis | undefined;
  #periodEnd: Millis = Number.POSITIVE_INFINITY;
  #quietEnd: Millis = Number.POSITIVE_INFINITY;

  /** @param leadMs how long the first event after a quiet period is buffered */
  constructor(periodMs: number, quiescentMs: number, leadMs: number) {
    this.#periodMs = periodMs;
    this.#quiescentMs = quiescentMs;
    this.#leadMs = leadMs;
  }

  /** False if either duration is 0, in which case no events are buffered. */
  get enabled(): boolean {
    return this.#periodMs > 0 && this.#quiescentMs > 0;
  }

  /** Opens or extends the window for an event that arrived at `now`. */
  touch(now: Millis): void {
    if (this.#periodEnd === Number.POSITIVE_INFINITY) this.#periodEnd = now + this.#lengthAt(now);
    this.#quietEnd = now + this.#quiescentMs;
  }

  close(): void {
    if (this.deadline() < Number.POSITIVE_INFINITY) this.#endedAt = this.deadline();
    this.#periodEnd = Number.POSITIVE_INFINITY;
    this.#quietEnd = Number.POSITIVE_INFINITY;
  }

  /** The time when the window ends; `Infinity` while the window is closed. */
  deadline(): Millis {
    return Math.min(this.#periodEnd, this.#quietEnd);
  }

  #lengthAt(now: Millis): number {
    const isAlone = this.#endedAt !== undefined && now - this.#endedAt >= this.#quiescentMs;
    return isAlone ? Math.min(this.#leadMs, this.#periodMs) : this.#periodMs;
  }
}
