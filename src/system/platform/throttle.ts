import type { Clock } from './clock.ts';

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
