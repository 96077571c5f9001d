import type { Millis } from '../base/machine.ts';

/** A source of timers: the platform's clock in a feature, and Node.js (timers.ts) elsewhere. */
export interface Timers {
  after(ms: Millis, action: () => void, keepsAlive?: boolean): () => void;
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function sleep(clock: Timers, ms: Millis, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      cancel();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const cancel = clock.after(ms, done);
    signal?.addEventListener('abort', done, { once: true });
  });
}

/** Settles as `work` does, or resolves to undefined after `ms`. */
export function within<T>(clock: Timers, ms: Millis, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(ms, () => resolve(undefined), true);
    work.finally(cancel).then(resolve, reject);
  });
}

/** Calls `action` every `ms` until `until` aborts. */
export function repeat(clock: Timers, ms: Millis, action: () => void, until: AbortSignal): void {
  let cancel: (() => void) | undefined;
  const next = (): void => {
    cancel = clock.after(ms, () => {
      next();
      action();
    });
  };
  if (until.aborted) return;
  next();
  until.addEventListener('abort', () => cancel?.(), { once: true });
}
