/** Vivaldi parameters. These parameters must be the same on every member of a cluster (serf.md 17.1). */
export interface CoordinateConfig {
  /** The number of dimensions, excluding height. */
  readonly dimensionality: number;
  /** The initial and maximum error of a coordinate. */
  readonly vivaldiErrorMax: number;
  /** The maximum weight of one round-trip sample when the error estimate is updated. */
  readonly vivaldiCE: number;
  /** The maximum weight of one round-trip sample when the position is updated. */
  readonly vivaldiCC: number;
  readonly adjustmentWindowSize: number;
  /** The minimum height, in seconds. */
  readonly heightMin: number;
  /** The number of round-trip samples per member in the median filter. */
  readonly latencyFilterSize: number;
  /** The scale of the pull towards the origin, in seconds. A larger value weakens the pull. */
  readonly gravityRho: number;
}

/** The same defaults as in Serf. */
export const COORDINATE_DEFAULTS = {
  dimensionality: 8,
  vivaldiErrorMax: 1.5,
  vivaldiCE: 0.25,
  vivaldiCC: 0.25,
  adjustmentWindowSize: 20,
  heightMin: 10e-6,
  latencyFilterSize: 3,
  gravityRho: 150,
} as const satisfies CoordinateConfig;

/** Lengths below this threshold count as zero. The threshold is also the lower limit for divisors. */
export const ZERO_THRESHOLD = 1e-6;

/**
 * Round-trip times above this limit are rejected, because such times indicate a stalled node rather than network
 * latency.
 */
export const MAX_RTT_MS = 10_000;
