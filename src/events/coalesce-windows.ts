import { type LamportTime, laterOf } from '../base/lamport-time.ts';
import type { Millis } from '../base/machine.ts';
import { keepNewest } from '../base/newest.ts';
import { compareEvents, HeldUserEvents } from './coalesce-users.ts';
import { exactTimeOf, type UserEvent } from './event.ts';

/**
 * The maximum number of names whose burst is remembered while none of their events is held. Beyond this limit, the
 * oldest burst is forgotten, and its next event counts as a lone event.
 */
export const MAX_IDLE_WINDOWS = 1024;

const NEVER = Number.POSITIVE_INFINITY;

interface Window {
  /** The window ends at the earlier of these two times. The burst continues until `quietEnd`. */
  readonly periodEnd: Millis;
  readonly quietEnd: Millis;
  /** When the held events are released. For a lone event, this time is before the end of the window. */
  readonly releaseAt: Millis;
  /** The highest Lamport time in this window, including a lone event that was already released. */
  readonly newest: LamportTime;
}

export interface UserWindowConfig {
  /** The maximum delay and the quiet period for coalescing user events. */
  readonly userCoalescePeriodMs: number;
  readonly userQuiescentPeriodMs: number;
  /** How long a lone user event is held. A value that is not below the quiet period gives Serf's behaviour. */
  readonly userEventHoldMs: number;
}

/**
 * Decides when coalescing user events are released. Each name has its own window, which ends with the quiet period
 * after the last event or the maximum delay after the first event, whichever is earlier. The first event of a burst is
 * released after `userEventHoldMs`, unless a second event has arrived by then. If the hold is not shorter than the quiet
 * period, all names share one window, as in Serf (serf.md 15.3).
 */
export class UserEventWindows {
  readonly #config: UserWindowConfig;
  readonly #isShared: boolean;
  readonly #held = new HeldUserEvents();
  /** The windows that hold events. The limit on held events also limits this table. */
  readonly #holding = new Map<string, Window>();
  /** The windows whose events were released. They expire without a timer. */
  readonly #idle = new Map<string, Window>();
  #deadline: Millis = NEVER;

  constructor(config: UserWindowConfig) {
    this.#config = config;
    this.#isShared = config.userEventHoldMs >= config.userQuiescentPeriodMs;
  }

  /** False if either period is 0, in which case no events are held. */
  get enabled(): boolean {
    return this.#config.userCoalescePeriodMs > 0 && this.#config.userQuiescentPeriodMs > 0;
  }

  get full(): boolean {
    return this.#held.full;
  }

  /** The time of the next release; `Infinity` while nothing is held. */
  deadline(): Millis {
    return this.#deadline;
  }

  get events(): readonly UserEvent[] {
    return this.#held.events;
  }

  /** Holds an event. The caller must first take the events that are due at `now`. */
  hold(now: Millis, event: UserEvent): void {
    const key = this.#isShared ? '' : event.name;
    const last = this.#holding.get(key) ?? this.#idle.get(key);
    const isBurst = last !== undefined && now < last.quietEnd;
    const open = isBurst && now < last.periodEnd ? last : undefined;
    const time = exactTimeOf(event);
    const periodEnd = open?.periodEnd ?? now + this.#config.userCoalescePeriodMs;
    const quietEnd = now + this.#config.userQuiescentPeriodMs;
    const releaseAt = Math.min(periodEnd, quietEnd, isBurst ? NEVER : now + this.#config.userEventHoldMs);
    // Gossip can reorder a burst. An older event must lose even if the newer event was released early, because
    // handlers would otherwise finish the burst with the older event.
    const isSuperseded = !this.#isShared && open !== undefined && time < open.newest;
    const window = { periodEnd, quietEnd, releaseAt, newest: isSuperseded ? open.newest : time };
    if (isSuperseded && !this.#holding.has(key)) {
      keepNewest(this.#idle, key, window, MAX_IDLE_WINDOWS);
      return;
    }
    this.#held.hold(event);
    this.#idle.delete(key);
    this.#holding.set(key, window);
    this.#updateDeadline();
  }

  /** Removes and returns the events that are due at `now` and all older ones, ordered by Lamport time. */
  takeDue(now: Millis): UserEvent[] {
    if (this.#isShared) return now < this.#deadline ? [] : this.takeAll();
    const due = [...this.#holding].filter(([, { releaseAt }]) => releaseAt <= now);
    const events = due.flatMap(([name]) => this.#release(name));
    const newest = events.map(exactTimeOf).reduce(laterOf, 0);
    for (const name of [...this.#holding.keys()])
      if ((this.#held.timeOf(name) ?? newest) < newest) events.push(...this.#release(name));
    this.#updateDeadline();
    return events.sort(compareEvents);
  }

  /** Removes and returns the held events with this name, in order of arrival. */
  takeName(name: string): UserEvent[] {
    if (this.#isShared) return this.#held.takeName(name);
    const events = this.#release(name);
    if (events.length > 0) this.#updateDeadline();
    return events;
  }

  /** Removes and returns all held events, ordered by Lamport time, and closes their windows. */
  takeAll(): UserEvent[] {
    this.#holding.clear();
    this.#deadline = NEVER;
    return this.#held.take();
  }

  #release(name: string): UserEvent[] {
    const window = this.#holding.get(name);
    if (window === undefined) return [];
    this.#holding.delete(name);
    keepNewest(this.#idle, name, window, MAX_IDLE_WINDOWS);
    return this.#held.takeName(name);
  }

  #updateDeadline(): void {
    this.#deadline = NEVER;
    for (const { releaseAt } of this.#holding.values()) this.#deadline = Math.min(this.#deadline, releaseAt);
  }
}
