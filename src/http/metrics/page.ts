import { Counter, Gauge, type Histogram, Registry } from 'prom-client';
import type { HttpBackend } from '../backend.ts';
import { type MetricFamily, metricsOf } from './definitions.ts';

/** One scrape. */
export interface MetricsText {
  readonly type: string;
  readonly text: string;
}

const OPEN_METRICS = 'application/openmetrics-text';

/** The page for a client with this `Accept`: OpenMetrics if it knows that, as Prometheus does, else the text before it. */
export async function metricsText(
  backend: HttpBackend,
  histograms: readonly Histogram[],
  accept = '',
): Promise<MetricsText> {
  // Made anew each time: a figure that is gone, such as that of a failed member, leaves nothing behind.
  const registry = new Registry();
  // The library's types tell registries of both kinds apart; its metrics are the same.
  if (accept.includes(OPEN_METRICS)) registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE as never);
  for (const metric of await metricsOf(backend)) register(registry, metric);
  for (const histogram of histograms) registry.registerMetric(histogram);
  return { type: registry.contentType, text: await registry.metrics() };
}

function register(registry: Registry, { name, type, help, labels: labelNames, values }: MetricFamily): void {
  const settings = { name, help, labelNames: [...labelNames], registers: [registry] };
  const metric = type === 'counter' ? new Counter(settings) : new Gauge(settings);
  for (const [value, ...labels] of values) metric.labels(...labels).inc(value);
}
