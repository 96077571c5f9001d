import type { Millis } from '../../../src/base/machine.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { SimNodeConfig } from '../../../src/sim/cluster/node-config.ts';
import { separate } from '../../../src/sim/world/network/conditions.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged, hasConverged } from '../converged.ts';

const SECOND = 1_000;

/** The parameters of a partition and of its cluster. */
export interface Cut {
  readonly members: number;
  readonly cut: number;
  readonly forMs: Millis;
  readonly seed: number;
  /** This many members, the last ones, handle claims as Serf agents do. */
  readonly plain: number;
}

/**
 * Returns the members that were reported as failed by their own side of a partition, and the time that the
 * cluster took to converge.
 */
export function healed({ members, cut, forMs, seed, plain }: Cut): {
  wrong: number;
  wholeMs: Millis | undefined;
} {
  const cluster = new SimCluster({ seed });
  const config = (i: number): SimNodeConfig => ({
    snapshot: false,
    ...(i >= members - plain ? { swim: MEMBERLIST_ONLY } : {}),
  });
  const nodes = formConverged(cluster, members, config);
  const away = new Set<string>(nodes.slice(0, cut).map(({ name }) => name));
  let wrong = 0;
  cluster.watch({
    published(node: SimNode, event) {
      if (event.type !== 'member-failed') return;
      for (const { name } of event.members) if (away.has(name) === away.has(node.name)) wrong += 1;
    },
  });
  const { world } = cluster;
  world.run(5 * SECOND);
  world.partition(separate(nodes.slice(0, cut).map(({ address }) => address)));
  world.run(forMs);
  world.heal();
  const wholeMs = world.runUntil(() => hasConverged(cluster), 60 * SECOND, SECOND / 4);
  world.run(20 * SECOND);
  return { wrong, wholeMs };
}
