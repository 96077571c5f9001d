import type { Millis } from './machine.ts';

/** An exponential backoff: the delay starts at `firstMs`, and doubles with each failure up to `maxMs`. */
export interface Backoff {
  readonly firstMs: Millis;
  readonly maxMs: Millis;
}

/** Keeps the shift within 32 bits. */
const MAX_DOUBLINGS = 30;

/** The delay after this many consecutive failures. */
export function backoffMs({ firstMs, maxMs }: Backoff, failures: number): Millis {
  return Math.min(firstMs * (1 << Math.min(Math.max(0, failures - 1), MAX_DOUBLINGS)), maxMs);
}
