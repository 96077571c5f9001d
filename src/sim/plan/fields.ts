// Readers for scenario fields. Every error is one line that names the field.

import { parseDuration } from '../../base/duration.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import { nearest } from '../../base/suggest.ts';
import type { SwimProfile } from '../../swim/config.ts';
import type { NetworkConditions } from '../world/network/conditions.ts';
import { MAX_TIME_MS } from './plan.ts';

/** @throws CodedError `ERR_SCENARIO`, always */
export function throwInvalid(place: string, what: string): never {
  throw new CodedError('ERR_SCENARIO', place === '' ? what : `${place}: ${what}`);
}

/** Reads an object and rejects unknown keys. */
export function objectOf(
  value: unknown,
  place: string,
  keys: readonly string[],
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    return throwInvalid(place, `must be an object in braces, not ${shown(value)}`);
  }
  for (const key of Object.keys(value)) {
    if (keys.includes(key)) continue;
    const near = nearest(key, keys);
    const hint = near === undefined ? `valid keys are ${keys.join(', ')}` : `did you mean "${near}"?`;
    return throwInvalid(place, `unknown key ${JSON.stringify(key)}; ${hint}`);
  }
  return value as Readonly<Record<string, unknown>>;
}

/** For each key of a scenario object, gives the property to set and the function that reads the key's value. */
export type Readers<T> = Readonly<
  Record<string, { [K in keyof T]-?: readonly [K, (value: unknown, place: string) => T[K]] }[keyof T]>
>;

/**
 * Reads an object with `readers`. Absent keys are omitted from the result. In error messages, a field's name consists
 * of `place`, `below` and the key.
 */
export function readBy<T>(value: unknown, place: string, readers: Readers<T>, below = '.'): Partial<T> {
  return readKnown(objectOf(value, place, Object.keys(readers)), place + below, readers);
}

/** Reads an object like `readBy`, but allows unknown keys. Error messages prefix each key with `before`. */
export function readKnown<T>(
  object: Readonly<Record<string, unknown>>,
  before: string,
  readers: Readers<T>,
): Partial<T> {
  return Object.fromEntries(
    Object.entries(readers).flatMap(([key, [name, read]]) =>
      object[key] === undefined ? [] : [[name, read(object[key], before + key)]],
    ),
  ) as Partial<T>;
}

export function listOf(value: unknown, place: string, max: number): readonly unknown[] {
  if (!Array.isArray(value)) return throwInvalid(place, `must be a list in brackets, not ${shown(value)}`);
  if (value.length > max)
    return throwInvalid(place, `has ${value.length} entries; at most ${max} are allowed`);
  return value as readonly unknown[];
}

/** Reads an integer within limits, given as a number or a string. */
export function countOf(value: unknown, place: string, min: number, max: number): number {
  const number = typeof value === 'string' && /^\d{1,15}$/.test(value) ? Number(value) : value;
  if (typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max) {
    return number;
  }
  return throwInvalid(place, `must be a whole number from ${min} to ${max}, not ${shown(value)}`);
}

/** Creates a reader for an integer within limits. */
export function count(min: number, max: number): (value: unknown, place: string) => number {
  return (value, place) => countOf(value, place, min, max);
}

/** Reads a fraction: `"5%"` or 0.05. */
export function shareOf(value: unknown, place: string): number {
  const percent = typeof value === 'string' ? /^(\d+(?:\.\d+)?)%$/.exec(value)?.[1] : undefined;
  const plain = typeof value === 'string' && /^\d*\.?\d+$/.test(value) ? Number(value) : value;
  const share = percent === undefined ? plain : Number(percent) / 100;
  if (typeof share !== 'number' || !(share >= 0 && share <= 1)) {
    return throwInvalid(place, `must be a share such as "5%" or 0.05, not ${shown(value)}`);
  }
  return share;
}

/** Reads a Go duration of at most one day. */
export function timeOf(value: unknown, place: string): Millis {
  if (typeof value !== 'string')
    return throwInvalid(place, `must be a duration such as "10s", not ${shown(value)}`);
  const ms = durationOf(value, place);
  if (ms < 0 || ms > MAX_TIME_MS)
    return throwInvalid(place, `must be between 0s and 24h, not ${shown(value)}`);
  return ms;
}

function durationOf(text: string, place: string): Millis {
  try {
    return parseDuration(text);
  } catch (error) {
    return throwInvalid(place, messageOf(error).replace(/^time: /, ''));
  }
}

export function textOf(value: unknown, place: string): string {
  return typeof value === 'string'
    ? value
    : throwInvalid(place, `must be a quoted string, not ${shown(value)}`);
}

export function flagOf(value: unknown, place: string): boolean {
  return typeof value === 'boolean'
    ? value
    : throwInvalid(place, `must be true or false, not ${shown(value)}`);
}

/** Creates a reader that accepts only the given words. */
export function oneOf<const T extends string>(words: readonly T[]): (value: unknown, place: string) => T {
  return (value, place) => {
    const found = words.find((word) => word === value);
    return found ?? throwInvalid(place, `must be one of ${words.join(', ')}, not ${shown(value)}`);
  };
}

const MAX_SHOWN_LENGTH = 40;

/** Formats a value for an error message. */
export function shown(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length <= MAX_SHOWN_LENGTH ? text : `${text.slice(0, MAX_SHOWN_LENGTH)}…`;
}

/** The readers for network conditions, keyed by their names in scenario files. */
export const CONDITION_READERS: Readers<NetworkConditions> = {
  latency: ['latencyMs', timeOf],
  jitter: ['jitterMs', timeOf],
  tail: ['tailMs', timeOf],
  loss: ['loss', shareOf],
  duplicate: ['duplicate', shareOf],
  corrupt: ['corrupt', shareOf],
  mtu: ['mtuBytes', count(64, 65_535)],
  stream_refuse: ['streamRefuse', shareOf],
  stream_cut: ['streamCut', shareOf],
  stream_half_open: ['streamHalfOpen', shareOf],
  stream_latency: ['streamLatencyMs', timeOf],
};

/** Reads `{"loss": "5%", "latency": "20ms"}`. */
export function readConditions(value: unknown, place: string): Partial<NetworkConditions> {
  return readBy(value, place, CONDITION_READERS);
}

const MIN_INTERVAL_MS = 1;

function interval(value: unknown, place: string): number {
  const ms = timeOf(value, place);
  return ms >= MIN_INTERVAL_MS ? ms : throwInvalid(place, 'must be at least 1ms');
}

/** The readers for memberlist's timing options, keyed by their names in scenario files. */
export const TIMINGS: Readers<SwimProfile> = {
  probe_interval: ['probeIntervalMs', interval],
  probe_timeout: ['probeTimeoutMs', interval],
  indirect_checks: ['indirectChecks', count(0, 100)],
  suspicion_mult: ['suspicionMult', count(1, 100)],
  suspicion_max_timeout_mult: ['suspicionMaxTimeoutMult', count(1, 100)],
  awareness_max_multiplier: ['awarenessMaxMultiplier', count(1, 100)],
  gossip_interval: ['gossipIntervalMs', interval],
  gossip_nodes: ['gossipNodes', count(1, 100)],
  retransmit_mult: ['retransmitMult', count(1, 100)],
  gossip_to_the_dead_time: ['gossipToTheDeadTimeMs', timeOf],
  push_pull_interval: ['pushPullIntervalMs', interval],
  tcp_timeout: ['tcpTimeoutMs', interval],
};

/** Reads the timings that override the profile's timings, such as `{"probe_interval": "500ms"}`. */
export function readTimings(value: unknown, place: string): Partial<SwimProfile> {
  return readBy(value, place, TIMINGS);
}
