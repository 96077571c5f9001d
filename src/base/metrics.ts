/**
 * Receives a node's measurements as they happen, under Serf's names (serf.md 21, agent.md 13) or, for new metrics,
 * under names that start with `reeve.`. Absent if metrics are disabled, so that they cost nothing. An implementation
 * must return immediately and never call back.
 */
export interface Metrics {
  count(name: string, value: number): void;
  /** Records one sample, such as a duration, a size or a queue length. */
  sample(name: string, value: number): void;
  gauge(name: string, value: number): void;
  /** Runs `work` and records its duration. The host does this because the protocol core has no clock. */
  timed(name: string, work: () => void): void;
}
