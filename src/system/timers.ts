// All of the agent's timers are created here. Node.js stores a timer's milliseconds in 31 bits, so a timer longer than
// 24.8 days fires after one millisecond. Operators can configure longer durations, such as `720h`, for any key. This
// module therefore splits waits that exceed the Node.js limit into equal parts.

import * as waits from './waits.ts';

/** The longest delay that a single Node.js timer supports. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** A timer that fires later than this follows a stall, during which more input arrived than one poll reads. */
const MAX_ON_TIME_MS = 50;
/** The time for reading that input. */
const CATCH_UP_MS = 10;

/** `withinIdle` measures its time in this many steps. */
const IDLE_STEPS = 20;
const MAX_BUSY_FACTOR = 30;

/**
 * A timer that `clearTimeout` can cancel. Restarting a short timer with `refresh` is three times cheaper than creating
 * a new timer.
 */
export type Timer = NodeJS.Timeout;

/** Calls `action` once, after `ms`. If `ms` is `Infinity`, `action` is never called. */
export function startTimer(action: () => void, ms: number): Timer {
  // Cap the delay at 285,000 years, so that `Infinity` is split into a finite number of parts.
  const whole = Math.min(ms, Number.MAX_SAFE_INTEGER);
  const parts = Math.max(1, Math.ceil(whole / MAX_TIMER_MS));
  let left = parts;
  const timer = setTimeout(
    () => {
      left -= 1;
      if (left > 0) {
        timer.refresh();
        return;
      }
      left = parts;
      action();
    },
    Math.ceil(whole / parts),
  );
  return timer;
}

/**
 * Calls `action` once, after `ms`, but only when the input that arrived in the meantime has been read. After a stall,
 * Node.js runs timers before it polls, so a plain timer would expire although the awaited event has happened.
 *
 * @returns a function that cancels the call
 */
export function startTimeout(action: () => void, ms: number, keepsAlive = false): () => void {
  const dueAt = performance.now() + Math.max(0, ms);
  let timer: Timer | undefined;
  let poll: NodeJS.Immediate | undefined;
  let hasCaughtUp = false;
  const wait = (delayMs: number): void => {
    timer = startTimer(fired, delayMs);
    if (!keepsAlive) timer.unref();
  };
  const fired = (): void => {
    if (!hasCaughtUp && performance.now() - dueAt > MAX_ON_TIME_MS) {
      hasCaughtUp = true;
      wait(CATCH_UP_MS);
    } else poll = setImmediate(action);
  };
  wait(Math.max(0, ms));
  return () => {
    clearTimeout(timer);
    clearImmediate(poll);
  };
}

/** The timers of code that has no platform, such as commands. The functions below apply waits.ts to them. */
function nodeTimers(keepsAlive: boolean): waits.Timers {
  return {
    after(ms, action) {
      const timer = startTimer(action, ms);
      if (!keepsAlive) timer.unref();
      return () => clearTimeout(timer);
    },
  };
}

/** Never keeps the process alive. */
export function repeat(action: () => void, ms: number, until: AbortSignal): void {
  waits.repeat(nodeTimers(false), ms, action, until);
}

export interface SleepOptions {
  /** Ends the sleep early. */
  readonly signal?: AbortSignal | undefined;
  /** If false, the sleep does not keep the process alive. */
  readonly ref?: boolean;
}

export function sleep(ms: number, { signal, ref = true }: SleepOptions = {}): Promise<void> {
  return waits.sleep(nodeTimers(ref), ms, signal);
}

export function within<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  return waits.within(nodeTimers(true), ms, work);
}

/**
 * Like `within`, but counts only the time in which this process has nothing to do. Use it to detect stalled I/O, because
 * computing on a busy host can take any time. A process that is never idle gives up after `MAX_BUSY_FACTOR` times as long.
 */
export async function withinIdle<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  const stepMs = ms / IDLE_STEPS;
  const ended = work.then((value) => ({ value }));
  let idleMs = 0;
  for (let step = 0; idleMs < ms && step < IDLE_STEPS * MAX_BUSY_FACTOR; step += 1) {
    const before = performance.eventLoopUtilization();
    const result = await within(stepMs, ended);
    if (result !== undefined) return result.value;
    // A suspended process looks idle, so one step never counts for more than its length.
    idleMs += Math.min(stepMs, performance.eventLoopUtilization(before).idle);
  }
  return undefined;
}
