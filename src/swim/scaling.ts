import { log2, log10 } from '../base/math.ts';
import { type SwimConfig, usesEagerPush } from './config.ts';

/** Transmissions that are never spent at once. */
const KEPT_FOR_ROUNDS = 2;

/** Times and limits as functions of the cluster's size N, which counts self, dead and left entries. */

/** How often a broadcast is sent by one node: mult · ⌈log10(N+1)⌉ (memberlist.md 4.6). */
export function retransmitLimit(mult: number, n: number): number {
  return mult * Math.ceil(log10(n + 1));
}

/**
 * How often we send a broadcast, of which `eagerFanout` leave at once. One less than memberlist does, where that leaves
 * some for the rounds: they have fewer members to reach.
 */
export function transmitLimit(config: SwimConfig, n: number): number {
  const limit = retransmitLimit(config.retransmitMult, n);
  return usesEagerPush(config) && limit > 4 ? limit - 1 : limit;
}

/**
 * To how many members news leaves at once; the rest of the transmissions are kept for rounds, as repair. Where a single
 * round would tell everybody, everybody is told at once, even if that is more than memberlist's limit: with the local
 * profile, which sends everything twice, a third member would be missed until its next push/pull.
 */
export function eagerFanout(config: SwimConfig, n: number): number {
  const limit = transmitLimit(config, n);
  const atOnce = Math.max(1, limit - KEPT_FOR_ROUNDS);
  return n - 1 <= config.gossipNodes ? Math.max(atOnce, n - 1) : atOnce;
}

/** Anti-entropy slows down above 32 nodes: ⌈log2 N − 5⌉ + 1 (memberlist.md 4.1). */
export function pushPullScale(n: number): number {
  return n <= 32 ? 1 : Math.ceil(log2(n) - 5) + 1;
}
