import { equalBytes, NO_BYTES } from '../base/bytes.ts';
import { type LamportTime, laterOf } from '../base/lamport-time.ts';
import type { Millis } from '../base/machine.ts';
import { keepNewest } from '../base/newest.ts';
import { BufferedUserEvents, compareEvents } from './coalesce-users.ts';
import { exactTimeOf, type UserEvent } from './event.ts';

/**
 * The maximum number of names whose burst is remembered while none of their events is buffered. Beyond this limit, the
 * oldest burst is forgotten, and its next event counts as a lone event.
 */
export const MAX_IDLE_BURSTS = 1024;

const NEVER = Number.POSITIVE_INFINITY;

/** A name earns this many releases in each window in which it has an event. Serf would release it once. */
const RELEASES_PER_WINDOW = 2;

interface Burst {
  /** The burst continues until `quietEnd`. Until the earlier of these two times, events below `newest` are dropped. */
  readonly periodEnd: Millis;
  readonly quietEnd: Millis;
  /** The highest Lamport time in this period, including an event that was already released. */
  readonly newest: LamportTime;
  /** The payload of the last event that was not discarded. */
  readonly payload: Uint8Array;
  /** When the buffered events are due, unless the window ends first. */
  readonly releaseAt: Millis;
  /** The start of the window that the last event arrived in. */
  readonly window: Millis;
  /** The releases that remain in that window. The last release is reserved for the end of the window. */
  readonly releases: number;
}

export interface UserWindowConfig {
  /** The maximum delay and the quiet period for coalescing user events. */
  readonly userCoalescePeriodMs: number;
  readonly userQuiescentPeriodMs: number;
  /** How long a lone user event is buffered. A value that is not below the quiet period gives Serf's behaviour. */
  readonly userEventHoldMs: number;
}

/**
 * Decides when coalescing user events are released. As in Serf, all names share one window, whose end releases every
 * buffered event (serf.md 15.3). A name is due earlier: `userEventHoldMs` after a lone event, or a quiet period after the
 * last event of its burst. To keep the order, its release also releases all older events. If one of those names has no
 * release to spare, the newer event waits until the older event is replaced or the window ends.
 */
export class UserEventWindows {
  readonly #config: UserWindowConfig;
  readonly #buffered = new BufferedUserEvents();
  /** The bursts that have buffered events. The limit on buffered events also limits this table. */
  readonly #buffering = new Map<string, Burst>();
  /** The bursts whose events were released. They expire without a timer. */
  readonly #idle = new Map<string, Burst>();
  #windowStart: Millis = -NEVER;
  #windowEnd: Millis = -NEVER;
  #deadline: Millis = NEVER;

  constructor(config: UserWindowConfig) {
    this.#config = config;
  }

  /** False if either period is 0, in which case no events are buffered. */
  get enabled(): boolean {
    return this.#config.userCoalescePeriodMs > 0 && this.#config.userQuiescentPeriodMs > 0;
  }

  /** True if `userEventHoldMs` selects Serf's behaviour. */
  get isLikeSerf(): boolean {
    return this.#config.userEventHoldMs >= this.#config.userQuiescentPeriodMs;
  }

  /** The lowest Lamport time of the buffered events; `Infinity` while nothing is buffered. */
  get oldestTime(): LamportTime {
    let oldest: LamportTime = NEVER;
    for (const name of this.#buffering.keys())
      if (this.#buffered.timeOf(name) < oldest) oldest = this.#buffered.timeOf(name);
    return oldest;
  }

  get full(): boolean {
    return this.#buffered.full;
  }

  /** The time of the next release; `Infinity` while nothing is buffered. */
  deadline(): Millis {
    return this.#deadline;
  }

  get events(): readonly UserEvent[] {
    return this.#buffered.events;
  }

  /**
   * Buffers an event, and returns the number of events that are discarded for one with another payload. The caller must
   * first take the events that are due at `now`.
   */
  add(now: Millis, event: UserEvent): number {
    const { userCoalescePeriodMs: periodMs, userQuiescentPeriodMs: quietMs, userEventHoldMs } = this.#config;
    const quietEnd = now + quietMs;
    if (now >= this.#windowEnd) this.#windowStart = now;
    this.#windowEnd = Math.min(this.#windowStart + periodMs, quietEnd);
    const { isLikeSerf } = this;
    const last = this.#buffering.get(event.name) ?? this.#idle.get(event.name);
    const isBurst = last !== undefined && now < last.quietEnd;
    const open = isBurst && now < last.periodEnd ? last : undefined;
    const time = exactTimeOf(event);
    // Gossip can reorder a burst. An older event must lose even if the newer event was released early, because
    // handlers would otherwise finish the burst with the older event.
    const isSuperseded = !isLikeSerf && open !== undefined && time < open.newest;
    const isLate = isSuperseded && !this.#buffering.has(event.name);
    const discarded = isLate ? [event] : this.#buffered.add(event);
    const payload = (discarded.includes(event) ? last : event)?.payload ?? NO_BYTES;
    // One unused release carries over, so that a second lone event in a window need not wait.
    const earned = RELEASES_PER_WINDOW + (last === undefined || last.releases > 0 ? 1 : 0);
    const holdEnd = isBurst ? quietEnd : now + userEventHoldMs;
    const burst: Burst = {
      periodEnd: open?.periodEnd ?? now + periodMs,
      quietEnd,
      newest: isSuperseded ? open.newest : time,
      payload,
      releaseAt: isLikeSerf ? NEVER : holdEnd,
      window: this.#windowStart,
      releases: last?.window === this.#windowStart ? last.releases : earned,
    };
    if (isLate) {
      keepNewest(this.#idle, event.name, burst, MAX_IDLE_BURSTS);
    } else {
      this.#idle.delete(event.name);
      this.#buffering.set(event.name, burst);
    }
    this.#updateDeadline();
    return discarded.filter((superseded) => !equalBytes(superseded.payload ?? NO_BYTES, payload)).length;
  }

  /** Removes and returns the events that are due at `now` and all older ones, ordered by Lamport time. */
  takeDue(now: Millis): UserEvent[] {
    if (now >= this.#windowEnd) return this.takeAll();
    const mayRelease = this.#earlyReleaseTest();
    const due = [...this.#buffering].filter(
      ([name, burst]) => burst.releaseAt <= now && mayRelease(name, burst),
    );
    const events = due.flatMap(([name]) => this.#release(name));
    const newest = events.map(exactTimeOf).reduce(laterOf, 0);
    for (const name of [...this.#buffering.keys()])
      if (this.#buffered.timeOf(name) < newest) events.push(...this.#release(name));
    this.#updateDeadline();
    return events.sort(compareEvents);
  }

  /** Removes and returns the buffered events with this name, in order of arrival. */
  takeName(name: string): UserEvent[] {
    const events = this.#release(name);
    if (events.length > 0) this.#updateDeadline();
    return events;
  }

  /**
   * If the name's burst has ended, removes and returns its buffered events and all older ones, so that its next event cannot
   * replace them. This needs no spare release, because all of these names have paused for a quiet period.
   */
  takeEnded(now: Millis, name: string): UserEvent[] {
    const burst = this.#buffering.get(name);
    if (burst === undefined || now < burst.quietEnd || this.isLikeSerf) return [];
    const time = this.#buffered.timeOf(name);
    const names = [...this.#buffering.keys()].filter(
      (bufferedName) => bufferedName === name || this.#buffered.timeOf(bufferedName) < time,
    );
    return names.flatMap((dueName) => this.#release(dueName)).sort(compareEvents);
  }

  /** Removes and returns all buffered events, ordered by Lamport time. */
  takeAll(): UserEvent[] {
    this.#deadline = NEVER;
    return [...this.#buffering.keys()].flatMap((name) => this.#release(name)).sort(compareEvents);
  }

  #release(name: string): UserEvent[] {
    const burst = this.#buffering.get(name);
    if (burst === undefined) return [];
    this.#buffering.delete(name);
    keepNewest(this.#idle, name, { ...burst, releases: burst.releases - 1 }, MAX_IDLE_BURSTS);
    return this.#buffered.takeName(name);
  }

  /** Returns a test of whether a name may be released early, because it and all older names have a release to spare. */
  #earlyReleaseTest(): (name: string, burst: Burst) => boolean {
    let limit: LamportTime = NEVER;
    for (const [name, { releases }] of this.#buffering)
      if (releases <= 1 && this.#buffered.timeOf(name) < limit) limit = this.#buffered.timeOf(name);
    return (name, { releases }) => releases > 1 && this.#buffered.timeOf(name) <= limit;
  }

  #updateDeadline(): void {
    const mayRelease = this.#earlyReleaseTest();
    this.#deadline = this.#buffering.size === 0 ? NEVER : this.#windowEnd;
    for (const [name, burst] of this.#buffering)
      if (burst.releaseAt < this.#deadline && mayRelease(name, burst)) this.#deadline = burst.releaseAt;
  }
}
