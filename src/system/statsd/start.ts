import { PerformanceObserver } from 'node:perf_hooks';
import type { Metrics } from '../../base/metrics.ts';
import { repeat } from '../timers.ts';
import { MetricsHub } from './hub.ts';
import type { MetricsTarget, SenderOptions } from './sender.ts';
import { MetricsSender } from './sender.ts';

/** The interval between reports of the runtime metrics. Serf uses the same interval. */
const RUNTIME_EVERY_MS = 1_000;
const NANOS_PER_MILLI = 1e6;

export interface MetricsConfig {
  readonly statsd: MetricsTarget | undefined;
  readonly statsite: MetricsTarget | undefined;
  /** Defined if the HTTP server, which serves the metrics to Prometheus, is enabled. */
  readonly http: object | undefined;
}

/**
 * Starts the agent's metrics. Returns undefined if statsd, statsite and the HTTP server are all disabled.
 * @param onError called when sending fails, and when sending recovers
 * @param until a signal that stops the runtime metrics
 */
export function startMetrics(
  config: MetricsConfig,
  { hostName, lookup }: Pick<SenderOptions, 'lookup'> & { readonly hostName: () => string },
  onError: (text: string) => void,
  until: AbortSignal,
): MetricsHub | undefined {
  const sinks = (['statsite', 'statsd'] as const).flatMap((kind) => {
    const target = config[kind];
    return target === undefined ? [] : [new MetricsSender(kind, { target, lookup, onError })];
  });
  if (sinks.length === 0 && config.http === undefined) return undefined;
  const hub = new MetricsHub(sinks, hostName(), () => performance.now());
  if (sinks.length > 0) measureRuntime(hub, until);
  return hub;
}

/**
 * Reports the Go runtime metrics that have a Node.js equivalent, under the same names. Node.js has no per-allocation
 * metrics, so `malloc_count`, `free_count` and `heap_objects` are omitted.
 */
function measureRuntime(metrics: Metrics, until: AbortSignal): void {
  let pausedNanos = 0;
  let runs = 0;
  const observer = new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) {
      runs += 1;
      pausedNanos += duration * NANOS_PER_MILLI;
      metrics.sample('runtime.gc_pause_ns', duration * NANOS_PER_MILLI);
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  const measure = (): void => {
    const memory = memoryNow();
    if (memory === undefined) return;
    const { heapUsed, rss } = memory;
    metrics.gauge('runtime.num_goroutines', process.getActiveResourcesInfo().length);
    metrics.gauge('runtime.alloc_bytes', heapUsed);
    metrics.gauge('runtime.sys_bytes', rss);
    metrics.gauge('runtime.total_gc_pause_ns', pausedNanos);
    metrics.gauge('runtime.total_gc_runs', runs);
  };
  repeat(measure, RUNTIME_EVERY_MS, until);
  until.addEventListener('abort', () => observer.disconnect(), { once: true });
}

/** Returns the memory usage. Returns undefined if the usage cannot be read because no file descriptor is free. */
function memoryNow(): NodeJS.MemoryUsage | undefined {
  try {
    return process.memoryUsage();
  } catch {
    return undefined;
  }
}
