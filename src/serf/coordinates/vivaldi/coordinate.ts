import { assert } from '../../../base/assert.ts';
import type { Random } from '../../../base/random.ts';
import { type CoordinateConfig, ZERO_THRESHOLD } from './config.ts';

/**
 * An immutable network coordinate (Vivaldi with height, adjustment and gravity). The arithmetic follows Serf's step by
 * step, so that the results are bit-identical (serf.md 17.4).
 */
export interface Coordinate {
  /** Position, in seconds. */
  readonly vec: readonly number[];
  /** The unitless error estimate. 0 means full confidence. */
  readonly error: number;
  /** Seconds added to every round-trip estimate, to correct for latency that positions alone cannot model. */
  readonly adjustment: number;
  /** The latency of this node's access link, in seconds. Every path to or from this node includes this latency. */
  readonly height: number;
}

/** A mutable coordinate, which is updated in place. */
export interface MovingCoordinate {
  readonly vec: number[];
  error: number;
  adjustment: number;
  height: number;
}

/** The initial coordinate of a node that has no measurements yet. */
export function originCoordinate(config: CoordinateConfig): Coordinate {
  return {
    vec: new Array<number>(config.dimensionality).fill(0),
    error: config.vivaldiErrorMax,
    adjustment: 0,
    height: config.heightMin,
  };
}

export function isFiniteCoordinate(coordinate: Coordinate): boolean {
  const { vec, error, adjustment, height } = coordinate;
  for (let i = 0; i < vec.length; i += 1) if (!Number.isFinite(at(vec, i))) return false;
  return Number.isFinite(error) && Number.isFinite(adjustment) && Number.isFinite(height);
}

/** True if both coordinates have the same number of dimensions. Otherwise, their distance cannot be computed. */
export function isCompatible(a: Coordinate, b: Coordinate): boolean {
  return a.vec.length === b.vec.length;
}

/** The distance in seconds between two compatible coordinates, without their adjustments. */
export function rawDistance(a: Coordinate, b: Coordinate): number {
  assert(a.vec.length === b.vec.length, 'coordinates of one space');
  let sum = 0;
  for (let i = 0; i < a.vec.length; i += 1) {
    const difference = at(a.vec, i) - at(b.vec, i);
    sum += difference * difference;
  }
  return Math.sqrt(sum) + a.height + b.height;
}

/**
 * The estimated round-trip time between two compatible coordinates, in seconds, truncated to whole nanoseconds (serf.md
 * 17.3). Adjustments apply only if the result stays positive.
 */
export function distance(a: Coordinate, b: Coordinate): number {
  const raw = rawDistance(a, b);
  const adjusted = raw + a.adjustment + b.adjustment;
  return secondsOfNanos(Math.trunc((adjusted > 0 ? adjusted : raw) * 1e9));
}

/** Converts nanoseconds to seconds. Whole seconds and the remainder are converted separately, as in Go. */
export function secondsOfNanos(nanos: number): number {
  const rest = nanos % 1e9;
  return (nanos - rest) / 1e9 + rest / 1e9;
}

/**
 * Moves `own` away from `other` by `force` seconds, or towards `other` if `force` is negative. The height of `own`
 * changes in proportion.
 */
export function push(
  config: CoordinateConfig,
  random: Random,
  own: MovingCoordinate,
  force: number,
  other: Coordinate,
): void {
  const length = setDirection(own.vec, other.vec, random);
  for (let i = 0; i < own.vec.length; i += 1) own.vec[i] = at(own.vec, i) + at(unit, i) * force;
  if (length <= ZERO_THRESHOLD) return;
  const height = ((own.height + other.height) * force) / length + own.height;
  own.height = Math.max(height, config.heightMin);
}

/** Holds the result of `setDirection`. The next call overwrites the result, so read the result immediately. */
const unit: number[] = [];

/**
 * Sets `unit` to the direction from `b` to `a`, and returns the distance between the two points. If the points
 * coincide, sets `unit` to a random direction and returns 0.
 */
function setDirection(a: readonly number[], b: readonly number[], random: Random): number {
  assert(a.length === b.length, 'coordinates of one space');
  unit.length = a.length;
  for (let i = 0; i < a.length; i += 1) unit[i] = at(a, i) - at(b, i);
  const length = magnitude(unit);
  if (length > ZERO_THRESHOLD) {
    scale(unit, 1 / length);
    return length;
  }
  for (let i = 0; i < a.length; i += 1) unit[i] = random.float() - 0.5;
  const size = magnitude(unit);
  if (size > ZERO_THRESHOLD) scale(unit, 1 / size);
  else for (let i = 0; i < a.length; i += 1) unit[i] = i === 0 ? 1 : 0;
  return 0;
}

function scale(vec: number[], factor: number): void {
  for (let i = 0; i < vec.length; i += 1) vec[i] = at(vec, i) * factor;
}

function magnitude(vec: readonly number[]): number {
  let sum = 0;
  for (let i = 0; i < vec.length; i += 1) sum += at(vec, i) * at(vec, i);
  return Math.sqrt(sum);
}

function at(vec: readonly number[], i: number): number {
  return vec[i] as number;
}
