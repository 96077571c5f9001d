// Histograms for measurements that vary between scrapes. A single value at scrape time could not describe the
// distribution of those measurements.

import { Histogram } from 'prom-client';
import type { Metrics } from '../../../base/metrics.ts';

const MS_PER_SECOND = 1_000;

/** Bucket bounds in seconds, from LAN to intercontinental round-trip times. */
const ROUND_TRIPS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1];
/**
 * Bucket bounds in seconds. A probe that fails lasts for the whole probe interval, which is scaled by the
 * health score.
 */
const PROBES = [0.001, 0.005, 0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/**
 * The histograms. Each key is the name under which the node reports the measurement. The node reports values in
 * milliseconds.
 */
const HISTOGRAMS = {
  'reeve.rtt': {
    name: 'reeve_round_trip_seconds',
    help: 'Round-trip time of direct pings.',
    buckets: ROUND_TRIPS,
  },
  'memberlist.probeNode': {
    name: 'reeve_probe_duration_seconds',
    help: 'Duration of failure detection probes.',
    buckets: PROBES,
  },
  'reeve.late': {
    name: 'reeve_event_loop_lag_seconds',
    help: 'How long after their scheduled time timers fire.',
    buckets: [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5],
  },
} as const;

/** Records the node's measurements in histograms and ignores the node's other metrics. */
export class Histograms implements Metrics {
  readonly #histograms: ReadonlyMap<string, Histogram> = new Map(
    Object.entries(HISTOGRAMS).map(([source, { name, help, buckets }]) => {
      return [source, new Histogram({ name, help, buckets: [...buckets], registers: [] })];
    }),
  );

  get histograms(): readonly Histogram[] {
    return [...this.#histograms.values()];
  }

  count(): void {}

  gauge(): void {}

  sample(name: string, value: number): void {
    this.#histograms.get(name)?.observe(value / MS_PER_SECOND);
  }

  timed(_name: string, work: () => void): void {
    work();
  }
}
