import type { Millis } from '../../base/machine.ts';
import type { SerfContext } from '../context.ts';

/** The limit on names per report. The events of further names are only counted. */
export const MAX_REPORTED_NAMES = 16;
const REPORT_INTERVAL_MS: Millis = 60_000;

/** Returns a function that counts the user events that coalescing discards, and logs one line per name and interval. */
export function discardLog(context: SerfContext): (now: Millis, name: string, count: number) => void {
  const counts = new Map<string, number>();
  let quietUntil = Number.NEGATIVE_INFINITY;
  const report = (now: Millis): void => {
    for (const [name, count] of counts) {
      const text = `Coalescing discarded ${count} user event${count === 1 ? '' : 's'} '${name}' for a newer one with another payload. If every payload matters, send them with -coalesce=false`;
      context.log('INFO', 'Coalescing discarded user events', text, { name, count });
    }
    counts.clear();
    quietUntil = now + REPORT_INTERVAL_MS;
  };
  return (now, name, count) => {
    if (counts.size === 0)
      context.deadlines.once(Math.max(now + context.config.userCoalescePeriodMs, quietUntil), report);
    if (counts.has(name) || counts.size < MAX_REPORTED_NAMES)
      counts.set(name, (counts.get(name) ?? 0) + count);
    else context.counters.add('coalescing-unreported', count);
  };
}
