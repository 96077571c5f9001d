import type { Millis } from '../../../src/base/machine.ts';
import type { ClusterEvent } from '../../../src/events/event.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';

/** One event a node published. */
export interface NodeEvent {
  /** The virtual time of the event. */
  readonly at: Millis;
  /** The number of the node's process that published the event, starting at 1. */
  readonly life: number;
  readonly event: ClusterEvent;
}

const histories = new WeakMap<SimNode, NodeEvent[]>();

/** Keeps every event that nodes of this cluster publish from now on, for `historyOf`. */
export function keepHistory(cluster: SimCluster): void {
  cluster.watch({
    published: (node, event) => {
      historyOf(node).push({ at: cluster.world.now, life: node.startCount, event });
    },
  });
}

/** Returns every event that a node has published, across restarts. */
export function historyOf(node: SimNode): NodeEvent[] {
  const history = histories.get(node) ?? [];
  histories.set(node, history);
  return history;
}
