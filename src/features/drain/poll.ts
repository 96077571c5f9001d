import type { WaitOptions } from '../../feature-api/drain.ts';
import { type Clock, sleep } from '../../system/platform/clock.ts';
import { startPollTimeout } from './timeout.ts';

/** Calls `read` until it returns no problems. Resolves with the remaining problems if the timeout expires first. */
export async function pollUntilClear(
  clock: Clock,
  read: () => readonly string[] | Promise<readonly string[]>,
  intervalMs: number,
  { timeoutMs, signal, onWaiting }: WaitOptions,
): Promise<string | undefined> {
  let isExpired = false;
  const cancelTimeout = startPollTimeout(clock, timeoutMs, () => {
    isExpired = true;
  });
  try {
    for (let reported = ''; ; await sleep(clock, intervalMs, signal)) {
      signal.throwIfAborted();
      const text = (await read()).join('; ');
      signal.throwIfAborted();
      if (text === '') return undefined;
      if (isExpired) return text;
      if (text !== reported) onWaiting?.(text);
      reported = text;
    }
  } finally {
    cancelTimeout();
  }
}
