import { describe, expect, it } from 'vitest';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNodeConfig } from '../../../src/sim/cluster/node-config.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged } from '../converged.ts';

const MEMBERS = 12;

/**
 * Makes the second of twelve members leave. Returns the event types that the others publish, and the time
 * until the last event.
 */
function leave(seed: number, ours: number): { told: Set<string>; lastMs: number } {
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  const config = (i: number): SimNodeConfig => ({
    snapshot: false,
    ...(i >= ours ? { swim: MEMBERLIST_ONLY } : {}),
  });
  const nodes = formConverged(cluster, MEMBERS, config);
  // Each seed leaves at a different phase of the gossip interval.
  world.run(3_000 + 37 * seed);
  const leaver = nodes[1];
  const leftAt = world.now;
  const told = new Set<string>();
  let lastMs = 0;
  cluster.watch({
    published(node, event) {
      if (node === leaver || !('members' in event)) return;
      told.add(event.type);
      lastMs = world.now - leftAt;
    },
  });
  leaver?.leave();
  world.run(5_000);
  return { told, lastMs };
}

describe('a member that leaves', () => {
  it('is seen as left by all and as failed by none when most members are Serf agents', () => {
    for (let seed = 1; seed <= 40; seed += 1) expect(leave(seed, 4).told).toEqual(new Set(['member-leave']));
  });

  it('is seen as left within 300 ms when all members are reeve agents', () => {
    for (let seed = 1; seed <= 10; seed += 1) {
      const { told, lastMs } = leave(seed, MEMBERS);
      expect(told).toEqual(new Set(['member-leave']));
      expect(lastMs).toBeLessThan(300);
    }
  });
});
