import type { Metrics } from '../base/metrics.ts';

/** Where finished lines go. */
export interface MetricsSink {
  /** Takes one line, its newline included; never throws, never waits. */
  line(text: string): void;
  /** Lines lost since the start. */
  readonly dropped: number;
  /** Sends what is left, for a moment. */
  close(): Promise<void>;
}

/** Begins the names of measurements that Serf does not have. Its dashboards get exactly its own. */
const REEVE_PREFIX = 'reeve.';

/** Hands measurements to whoever wants them: as lines to every sink, as they are to a listener. It keeps nothing itself. */
export class MetricsHub implements Metrics {
  readonly #sinks: readonly MetricsSink[];
  readonly #hostName: string;
  readonly #clock: () => number;
  /** Comes later than the first measurements: what nobody needs for a start is loaded after it. */
  listener: Metrics | undefined;

  /** @param clock milliseconds, monotonic */
  constructor(sinks: readonly MetricsSink[], hostName: string, clock: () => number) {
    this.#sinks = sinks;
    this.#hostName = hostName;
    this.#clock = clock;
  }

  /** Lines lost since the start, by all sinks. */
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

/** Lines are as statsd and statsite read them, with Serf's keys (agent.md 13). */

/** `c` counts, `ms` samples, `g` is what holds now. */
export type LineKind = 'c' | 'ms' | 'g';

/** Before every key, as Serf's own agents have it, so that dashboards go on working. */
const PREFIX = 'serf-agent';

/** Longest key; names of events and scripts are part of some. */
const MAX_KEY_CHARS = 512;

/**
 * What a key cannot hold: blanks and colons, which Serf replaces too, and what would end the key or the line. A peer
 * chooses the names of events.
 */
const UNSAFE = /[\s:|@#\p{Cc}]/gu;

/** `serf-agent.NAME:VALUE|KIND` and a newline; gauges have the host's name in their key. */
export function metricLine(name: string, value: number, kind: LineKind, hostName: string): string {
  const path = kind === 'g' ? `${PREFIX}.${hostName}.${name}` : `${PREFIX}.${name}`;
  return `${path.slice(0, MAX_KEY_CHARS).replace(UNSAFE, '_')}:${value.toFixed(6)}|${kind}\n`;
}
