// Sends metrics to the sinks in the line format of statsd and statsite, with Serf's keys (agent.md 13).

import type { Metrics } from '../../base/metrics.ts';

export interface MetricsSink {
  /** Accepts one line, including its newline. Never throws or blocks. */
  line(text: string): void;
  /** The number of lines that this sink has lost since the sink started. */
  readonly dropped: number;
  /** Sends the remaining lines, with a short timeout. */
  close(): Promise<void>;
}

/**
 * The prefix for metrics that Serf does not have. The prefix keeps those metrics out of existing Serf
 * dashboards.
 */
const REEVE_PREFIX = 'reeve.';

/**
 * Forwards each measurement to every sink as a formatted line. Also passes the unformatted measurement to the listener.
 * The hub stores nothing.
 */
export class MetricsHub implements Metrics {
  readonly #sinks: readonly MetricsSink[];
  readonly #hostName: string;
  readonly #clock: () => number;
  /**
   * An optional listener that receives unformatted measurements. The listener misses the earliest measurements, because
   * the listener's module is loaded after startup.
   */
  listener: Metrics | undefined;

  /** @param clock returns monotonic time in milliseconds */
  constructor(sinks: readonly MetricsSink[], hostName: string, clock: () => number) {
    this.#sinks = sinks;
    this.#hostName = hostName;
    this.#clock = clock;
  }

  /** The total number of lines that all sinks have lost since they started. */
  get dropped(): number {
    return this.#sinks.reduce((sum, sink) => sum + sink.dropped, 0);
  }

  count(name: string, value: number): void {
    this.listener?.count(name, value);
    this.#send(name, value, 'c');
  }

  sample(name: string, value: number): void {
    this.listener?.sample(name, value);
    this.#send(name, value, 'ms');
  }

  gauge(name: string, value: number): void {
    this.listener?.gauge(name, value);
    this.#send(name, value, 'g');
  }

  timed(name: string, work: () => void): void {
    const startedAt = this.#clock();
    work();
    this.sample(name, this.#clock() - startedAt);
  }

  async close(): Promise<void> {
    await Promise.all(this.#sinks.map((sink) => sink.close()));
  }

  #send(name: string, value: number, kind: LineKind): void {
    if (this.#sinks.length === 0 || name.startsWith(REEVE_PREFIX)) return;
    const line = metricLine(name, value, kind, this.#hostName);
    for (const sink of this.#sinks) sink.line(line);
  }
}

/** `c` is a counter, `ms` a sample and `g` a gauge. */
export type LineKind = 'c' | 'ms' | 'g';

/** Serf's prefix for every key, kept so that existing dashboards continue to work. */
const PREFIX = 'serf-agent';

/** Maximum key length. Some keys include event or script names. */
const MAX_KEY_CHARS = 512;

/**
 * Matches the characters that are not allowed in a key. Whitespace and colons are replaced, as in Serf. The other
 * matched characters are replaced because they would end the key or the line. The check is needed because event names
 * come from peers and are untrusted.
 */
const UNSAFE = /[\s:|@#\p{Cc}]/gu;

/** Formats `serf-agent.NAME:VALUE|KIND` and a newline. A gauge's key also contains the host name. */
export function metricLine(name: string, value: number, kind: LineKind, hostName: string): string {
  const path = kind === 'g' ? `${PREFIX}.${hostName}.${name}` : `${PREFIX}.${name}`;
  return `${path.slice(0, MAX_KEY_CHARS).replace(UNSAFE, '_')}:${value.toFixed(6)}|${kind}\n`;
}
