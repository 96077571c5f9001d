import type { Millis } from '../base/machine.ts';

/** A number of members, or a share of them (0 to 1). */
export type Amount = { readonly count: number } | { readonly share: number };

export interface FlapConfig {
  /** The penalty at which a node counts as flapping. Each return of the node adds 1. */
  readonly threshold: number;
  readonly halfLifeMs: Millis;
  /** The longest time that a node is left out after its last change. */
  readonly holdMs: Millis;
}

/** The conditions that a view must meet before it is applied. */
export interface GuardConfig {
  /** Act after this time even without a push/pull. If undefined, wait indefinitely. */
  readonly settleMs: Millis | undefined;
  /** Let an empty view replace one that was not empty. */
  readonly allowEmpty: boolean;
  /** Allow the view to become empty because its last members fail their checks. */
  readonly allowAllFailing: boolean;
  readonly minMembers: number;
  /** Maximum members removed within `removedWindowMs`; undefined for no limit. */
  readonly maxRemoved: Amount | undefined;
  readonly removedWindowMs: Millis;
  /** Share (0 to 1) of the largest recent cluster that must be alive; 0 turns the guard off. */
  readonly requireQuorum: number;
  /** How long a member counts toward that cluster size after it was last alive, unless it left gracefully. */
  readonly quorumWindowMs: Millis;
  /** Do nothing while every other member is gone. */
  readonly holdWhenIsolated: boolean;
  /** If undefined, flap damping is disabled. */
  readonly flap: FlapConfig | undefined;
}

/** Debounce times. A change is applied after `minMs` without further changes, or at most `maxMs` after the first. */
export interface WaitConfig {
  readonly minMs: Millis;
  readonly maxMs: Millis;
}

export interface RetryConfig {
  /** The first delay. It doubles with each failure. */
  readonly firstMs: Millis;
  readonly maxMs: Millis;
}

/** Caps the exponent of the backoff, which keeps the power of two finite. */
const MAX_DOUBLINGS = 30;

export function retryBackoff({ firstMs, maxMs }: RetryConfig, failures: number): Millis {
  return Math.min(firstMs * 2 ** Math.min(failures - 1, MAX_DOUBLINGS), maxMs);
}

const SECOND = 1_000;
const MINUTE = 60 * SECOND;

/** The backoff of renderers, which is not configurable. */
export const DEFAULT_RETRY: RetryConfig = { firstMs: SECOND, maxMs: 5 * MINUTE };
