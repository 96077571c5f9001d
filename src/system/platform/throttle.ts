import { type Clock, sleep } from './clock.ts';

/** Returns a function whose callers share one run of `work`, until `ms` after that run has ended. */
export function throttled(
  clock: Pick<Clock, 'now'>,
  ms: number,
  work: () => Promise<void>,
): () => Promise<void> {
  let run = Promise.resolve();
  let expiresAt = Number.NEGATIVE_INFINITY;
  return () => {
    if (clock.now() < expiresAt) return run;
    expiresAt = Number.POSITIVE_INFINITY;
    run = work().finally(() => {
      expiresAt = clock.now() + ms;
    });
    return run;
  };
}

/**
 * Returns a function whose callers share the next run of `work`, so that no result is older than its call.
 * Runs do not overlap, and have a pause of `ms` between them.
 */
export function batched<T>(
  clock: Pick<Clock, 'now' | 'after'>,
  ms: number,
  work: () => Promise<T>,
): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  let freeAt = Number.NEGATIVE_INFINITY;
  const run = async (): Promise<T> => {
    await running;
    if (clock.now() < freeAt) await sleep(clock, freeAt - clock.now());
    next = undefined;
    const result = work().finally(() => {
      freeAt = clock.now() + ms;
    });
    running = result.catch(() => undefined);
    return result;
  };
  return () => {
    next ??= run();
    return next;
  };
}
