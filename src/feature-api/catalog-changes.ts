import type { ServiceCatalog } from '../api/services.ts';
import type { Cancel, Clock } from '../system/platform/clock.ts';

/** Changes that follow each other within this time are reported together. */
const MIN_DELAY_MS = 20;
/** To limit CPU use, the delay before the next listener call is the previous call's duration times this factor. */
const DELAY_PER_WORK = 10;
const MAX_DELAY_MS = 1_000;

/**
 * Calls `listener` shortly after the members or their services change. Member events are not a substitute: coalescing
 * delays those events, and fetching a service document causes no event. Returns a function that stops the calls.
 */
export function watchCatalog(
  clock: Clock,
  catalog: Pick<ServiceCatalog, 'onChange'>,
  listener: () => void,
): () => void {
  let cancel: Cancel | undefined;
  let delayMs = MIN_DELAY_MS;
  const report = (): void => {
    cancel = undefined;
    const began = clock.now();
    listener();
    delayMs = Math.min(MAX_DELAY_MS, Math.max(MIN_DELAY_MS, DELAY_PER_WORK * (clock.now() - began)));
  };
  const unsubscribe = catalog.onChange(() => {
    cancel ??= clock.after(delayMs, report);
  });
  return () => {
    unsubscribe();
    cancel?.();
  };
}
