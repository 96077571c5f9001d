import type { Counters } from '../base/counters.ts';
import { messageOf } from '../base/errors.ts';
import type { Metrics } from '../base/metrics.ts';
import type { SerfOptions } from '../serf/context.ts';

/** The synchronous observers of a state machine: its log, its metrics and its history. */
type Observers = Pick<SerfOptions, 'trace' | 'metrics' | 'onFinding'>;

/**
 * Wraps the observers so that their errors cannot stop the state machine. Failures are counted as
 * `onlooker-failed:NAME`, and each observer's first failure is logged.
 * @param clock returns monotonic milliseconds
 */
export function isolateObservers(
  { trace, metrics, onFinding }: Observers,
  counters: Counters,
  clock: () => number,
): Observers {
  const guarded =
    <T extends unknown[]>(name: string, callback: (...args: T) => void) =>
    (...args: T): void => {
      try {
        callback(...args);
      } catch (error) {
        counters.add(`onlooker-failed:${name}`);
        if (name === 'log' || counters.get(`onlooker-failed:${name}`) > 1) return;
        const message = 'Failed to report activity';
        log?.({
          level: 'ERR',
          source: 'agent',
          message,
          text: `${message} to the ${name}: ${messageOf(error)}`,
        });
      }
    };
  const log = trace && guarded('log', (record: Parameters<typeof trace.note>[0]) => trace.note(record));
  return {
    trace: log && { note: log },
    metrics: metrics ? measuring(metrics, guarded, clock) : undefined,
    onFinding: onFinding ? guarded('history', onFinding) : undefined,
  };
}

type Guard = <T extends unknown[]>(name: string, callback: (...args: T) => void) => (...args: T) => void;

function measuring(metrics: Metrics, guarded: Guard, clock: () => number): Metrics {
  const sample = guarded('metrics', (name: string, value: number) => metrics.sample(name, value));
  return {
    sample,
    count: guarded('metrics', (name: string, value: number) => metrics.count(name, value)),
    gauge: guarded('metrics', (name: string, value: number) => metrics.gauge(name, value)),
    // Do not catch errors from `work`. Those errors come from the state machine, not the observer, and must propagate.
    timed: (name, work) => {
      const startedAt = clock();
      work();
      sample(name, clock() - startedAt);
    },
  };
}
