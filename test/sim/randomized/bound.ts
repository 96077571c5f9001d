import type { Millis } from '../../../src/base/machine.ts';
import { PING_TICK_MS } from '../../../src/serf/join/reconnect.ts';
import { RECONNECT_PING_INTERVAL_MS } from '../../../src/serf/join/reconnect-targets.ts';
import type { SwimProfile } from '../../../src/swim/config.ts';
import { suspicionBounds } from '../../../src/swim/members/suspicion-timeout.ts';
import { pushPullScale } from '../../../src/swim/scaling.ts';

/** The interval at which an agent retries a join that reached no member. */
export const RETRY_JOIN_MS = 5_000;

/** The components of the convergence bound, in milliseconds. */
export interface BoundParts {
  /** The time for streams opened during the faults to end: the connect, and each direction. */
  readonly streamsOver: Millis;
  /** The time for an isolated node to retry its join, or to reconnect to its lost members. */
  readonly found: Millis;
  /** The time to probe a dead member that is still considered alive. */
  readonly probed: Millis;
  /** The time for the suspicion of that member to expire. */
  readonly condemned: Millis;
  /** The time until a dead member's name may move to another address. */
  readonly reclaimed: Millis;
  /** The time for push/pull to deliver the updates that gossip missed. */
  readonly told: Millis;
}

/**
 * After the faults end, the cluster converges within the sum of these times. `n` counts all names ever seen.
 * - `streamsOver`: 3 · TCP timeout (dial, write, read; memberlist.md 6.3).
 * - `found`: two rounds of reconnecting to failed and lost members, one of which may hit a slow slice, and a
 *   retried join.
 * - `probed`: 2n − 1 probe intervals, the worst case of round-robin probing with reshuffling (memberlist.md
 *   4.1). Each is multiplied by the maximum health score (memberlist.md 4.3).
 * - `condemned`: the longest suspicion (memberlist.md 4.5), once before and once after a concurrent
 *   refutation.
 * - `reclaimed`: the age at which a dead member's name may move.
 * - `told`: push/pull spreads epidemically, in ⌈log2 n⌉ + 2 intervals, scaled by the cluster size
 *   (memberlist.md 4.1).
 */
export function convergenceBound(profile: SwimProfile, reclaimMs: Millis, n: number): BoundParts {
  const { maxMs } = suspicionBounds(profile, n);
  const intervals = 2 + Math.max(1, 32 - Math.clz32(n));
  return {
    streamsOver: 3 * profile.tcpTimeoutMs,
    found: 2 * (RECONNECT_PING_INTERVAL_MS + PING_TICK_MS) + 2 * RETRY_JOIN_MS + profile.tcpTimeoutMs,
    probed: (2 * n - 1) * profile.probeIntervalMs * profile.awarenessMaxMultiplier,
    condemned: 2 * maxMs,
    reclaimed: reclaimMs,
    told: intervals * profile.pushPullIntervalMs * pushPullScale(n),
  };
}

export function boundMs(parts: BoundParts): Millis {
  return Object.values(parts).reduce((sum: number, part: number) => sum + part, 0);
}
