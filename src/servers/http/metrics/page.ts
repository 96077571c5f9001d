import { Counter, Gauge, type Histogram, Registry } from 'prom-client';
import type { HttpBackend } from '../backend.ts';
import { metricsOf } from './definitions.ts';
import type { MetricFamily } from './family.ts';

export interface MetricsText {
  readonly type: string;
  readonly text: string;
}

const OPEN_METRICS = 'application/openmetrics-text';

/**
 * Renders OpenMetrics if the `Accept` header allows that format, and the older Prometheus text format
 * otherwise.
 */
export async function metricsText(
  backend: HttpBackend,
  histograms: readonly Histogram[],
  accept = '',
): Promise<MetricsText> {
  // Create a new registry for each scrape, so that stale series disappear. An example is the series of a failed member
  // that has since recovered.
  const registry = new Registry();
  // The library has separate types for the two registry formats, but both formats use the same metrics.
  if (accept.includes(OPEN_METRICS)) registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE as never);
  for (const metric of await metricsOf(backend)) register(registry, metric);
  for (const histogram of histograms) registry.registerMetric(histogram);
  return { type: registry.contentType, text: await registry.metrics() };
}

function register(registry: Registry, { name, type, help, labels: labelNames, values }: MetricFamily): void {
  const options = { name, help, labelNames: [...labelNames], registers: [registry] };
  const metric = type === 'counter' ? new Counter(options) : new Gauge(options);
  for (const [value, ...labels] of values) metric.labels(...labels).inc(value);
}
