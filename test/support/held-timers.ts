import { onTestFinished } from 'vitest';
import { until } from './until.ts';

const NEVER_MS = 2 ** 31 - 1;

/**
 * Until the test ends, timers of exactly `ms` expire only when the test calls `expire`. All other timers run normally.
 * A test with real processes or sockets can thus trigger a timeout at a chosen point, however busy the machine is.
 */
export function holdTimers(ms: number): { expire(): Promise<void> } {
  const real = { setTimeout, clearTimeout };
  const held = new Map<unknown, () => void>();
  globalThis.setTimeout = ((action: (...args: unknown[]) => void, delay?: number, ...args: unknown[]) => {
    if (delay !== ms) return real.setTimeout(action, delay, ...args);
    const timer = real.setTimeout(action, NEVER_MS, ...args);
    held.set(timer, () => {
      clearTimeout(timer);
      action(...args);
    });
    return timer;
  }) as typeof setTimeout;
  globalThis.clearTimeout = (timer) => {
    held.delete(timer);
    real.clearTimeout(timer);
  };
  onTestFinished(() => {
    for (const timer of held.keys()) real.clearTimeout(timer as NodeJS.Timeout);
    Object.assign(globalThis, real);
  });
  return {
    /** Waits until at least one such timer is pending, then runs all that are pending. */
    async expire() {
      await until(`a timer of ${ms} ms`, () => held.size > 0);
      for (const run of [...held.values()]) run();
    },
  };
}
