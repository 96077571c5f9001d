// Timeouts and limits that scale with the cluster size N, which includes this node and dead and left members.

import { log2, log10 } from '../base/math.ts';
import { type SwimConfig, usesEagerPush } from './config.ts';

/**
 * For each broadcast, this many transmissions are reserved for periodic gossip. Eager push may use only the remaining
 * transmissions.
 */
const KEPT_FOR_ROUNDS = 2;

/** Returns how many times one node sends a broadcast: mult · ⌈log10(N+1)⌉ (memberlist.md 4.6). */
export function retransmitLimit(mult: number, n: number): number {
  return mult * Math.ceil(log10(n + 1));
}

/**
 * Returns how many times this node sends a broadcast, including the `eagerFanout` immediate copies. With eager push,
 * periodic gossip has fewer members left to reach. If memberlist's limit is above 4, the result is then one less than
 * that limit.
 */
export function transmitLimit(config: SwimConfig, n: number): number {
  const limit = retransmitLimit(config.retransmitMult, n);
  return usesEagerPush(config) && limit > 4 ? limit - 1 : limit;
}

/**
 * Returns the number of members that receive a broadcast immediately. The remaining transmissions compensate for packet
 * loss. If one gossip round would reach all members, then all members receive the broadcast immediately, even if their
 * number exceeds memberlist's limit. This rule matters for the `local` profile, which sends each broadcast only twice.
 * Without the rule, a third peer would not receive the broadcast until its next push/pull.
 */
export function eagerFanout(config: SwimConfig, n: number): number {
  const limit = transmitLimit(config, n);
  const atOnce = Math.max(1, limit - KEPT_FOR_ROUNDS);
  return n - 1 <= config.gossipNodes ? Math.max(atOnce, n - 1) : atOnce;
}

/** The multiplier for the push/pull interval: 1 up to 32 nodes, then ⌈log2 N − 5⌉ + 1 (memberlist.md 4.1). */
export function pushPullScale(n: number): number {
  return n <= 32 ? 1 : Math.ceil(log2(n) - 5) + 1;
}
