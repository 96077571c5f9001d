import { backoffMs } from '../../base/backoff.ts';

/** The retry limit and backoff. Times are in milliseconds. */
export interface RetryRule {
  /** Total number of attempts; 0 means unlimited. */
  readonly attempts: number;
  readonly backoffMs: number;
  readonly maxBackoffMs: number;
  /** The jitter, from 0 to 1. The backoff varies randomly by this fraction of the backoff. */
  readonly jitter: number;
}

/**
 * Returns the delay in milliseconds after `failures` consecutive failures (1 or more). The delay starts at `backoffMs`
 * and doubles up to `maxBackoffMs`. Jitter keeps the agents of a fleet from retrying at the same instant. `random` is
 * uniform in [0, 1).
 */
export function backoffAfter(failures: number, rule: RetryRule, random: number): number {
  const maxMs = Math.max(rule.backoffMs, rule.maxBackoffMs);
  return backoffMs({ firstMs: rule.backoffMs, maxMs }, failures) * (1 + rule.jitter * (2 * random - 1));
}

/** True if another attempt is allowed after this many failures. */
export function triesAgain(failures: number, rule: RetryRule): boolean {
  return rule.attempts === 0 || failures < rule.attempts;
}
