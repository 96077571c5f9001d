import type { Backoff } from '../base/backoff.ts';
import type { Millis } from '../base/machine.ts';

/** Either a number of members, or a fraction of the members (0 to 1). */
export type Amount = { readonly count: number } | { readonly share: number };

export interface FlapConfig {
  /**
   * The flap penalty at which a node counts as flapping. A node's penalty rises by 1 each time the node returns to the
   * view.
   */
  readonly threshold: number;
  readonly halfLifeMs: Millis;
  /** The longest time that a flapping node is left out of the view after the node's last change. */
  readonly holdMs: Millis;
}

/** The conditions that a view must meet before it is applied. */
export interface GuardConfig {
  /** How long to wait for the first push/pull before acting anyway. If undefined, the wait has no time limit. */
  readonly settleMs: Millis | undefined;
  /** True if an empty view may replace a view that had members. */
  readonly allowEmpty: boolean;
  /** True if the view may become empty because its last members fail their checks. */
  readonly allowAllFailing: boolean;
  readonly minMembers: number;
  /** How far the live entries may fall below their peak within `removedWindowMs`. Undefined means no limit. */
  readonly maxRemoved: Amount | undefined;
  readonly removedWindowMs: Millis;
  /** The share (0 to 1) of recently seen members that must be alive; 0 turns the guard off. */
  readonly requireQuorum: number;
  /** The window of `requireQuorum`, and the longest time that a guard keeps a lost entry. */
  readonly quorumWindowMs: Millis;
  /** True if lost entries are kept while no other member is reachable. */
  readonly holdWhenIsolated: boolean;
  /** If undefined, flap damping is disabled. */
  readonly flap: FlapConfig | undefined;
}

/**
 * The debounce times. A change is applied once no further change has occurred for `minMs`. The change is
 * applied no later than `maxMs` after the first change.
 */
export interface WaitConfig {
  readonly minMs: Millis;
  readonly maxMs: Millis;
  /** If set, a change that removes an entry is applied after at most this time, without splay. */
  readonly removalMs?: Millis | undefined;
  /** The same for an addition that does not closely follow another addition. */
  readonly additionMs?: Millis | undefined;
}

const SECOND = 1_000;
const MINUTE = 60 * SECOND;

/** The backoff of renderers, which is not configurable. */
export const DEFAULT_RETRY: Backoff = { firstMs: SECOND, maxMs: 5 * MINUTE };
