/**
 * All of the agent's timers are created here. Node.js stores a timer's milliseconds in 31 bits, so a timer longer than
 * 24.8 days fires after one millisecond. Operators can configure longer durations, such as `720h`, for any key. This
 * module therefore splits waits that exceed the Node.js limit into equal parts.
 */

/** The longest delay that a single Node.js timer supports. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** A timer that fires later than this follows a stall, during which more input arrived than one poll reads. */
const MAX_ON_TIME_MS = 50;
/** The time for reading that input. */
const CATCH_UP_MS = 10;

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

/** Calls `action` every `ms` until `until` aborts. Never keeps the process alive. */
export function repeat(action: () => void, ms: number, until: AbortSignal): void {
  let timer: Timer | undefined;
  const next = (): void => {
    timer = startTimer(() => {
      next();
      action();
    }, ms).unref();
  };
  if (until.aborted) return;
  next();
  until.addEventListener('abort', () => clearTimeout(timer), { once: true });
}

export interface SleepOptions {
  /** Ends the sleep early. */
  readonly signal?: AbortSignal | undefined;
  /** If false, the sleep does not keep the process alive. */
  readonly ref?: boolean;
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function sleep(ms: number, { signal, ref = true }: SleepOptions = {}): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) {
      resolve();
      return;
    }
    const done = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = startTimer(done, ms);
    if (!ref) timer.unref();
    signal?.addEventListener('abort', done, { once: true });
  });
}

export function within<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = startTimer(() => resolve(undefined), ms);
    work.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}
