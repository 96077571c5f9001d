import type { Millis } from '../../base/machine.ts';

export { repeat, sleep, within } from '../waits.ts';

/** Cancels a timer. Calling it again, or after the timer has fired, has no effect. */
export type Cancel = () => void;

/** The only source of time and timers for a feature. Every implementation must pass test/contract/platform.ts. */
export interface Clock {
  /** The monotonic time. It has a different origin in each process, and stops while the host is suspended. */
  now(): Millis;
  /** The wall clock, in milliseconds since 1970. It can jump in both directions. */
  wall(): number;
  /** The monotonic time of the host, which is the same in all of its processes and stops during a suspend. */
  hostNow(): Millis;
  /** The time since the host booted, including suspends. Precise to about 10 ms, and slower to read than `now`. */
  uptime(): Millis;
  /**
   * Calls `action` once, after `ms` (or up to 1 ms earlier), and never during this call. Input that arrived in the
   * meantime is delivered first, even if the process was stalled.
   *
   * @param keepsAlive true if the timer must keep the process running
   */
  after(ms: Millis, action: () => void, keepsAlive?: boolean): Cancel;
  /** Calls `action` in the next turn of the event loop. Actions run in the order of the calls. */
  soon(action: () => void): void;
}

/** Returns the wall clock as a `Date`. */
export function dateOf(clock: Pick<Clock, 'wall'>): Date {
  return new Date(clock.wall());
}
