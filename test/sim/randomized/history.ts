import type { Millis } from '../../../src/base/machine.ts';
import type { ClusterEvent } from '../../../src/events/event.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';

/** One event a node published. */
export interface NodeEvent {
  /** World time. */
  readonly at: Millis;
  /** Which of its processes published it, from 1. */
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

/** Every event a node has published, over all its lives. */
export function historyOf(node: SimNode): NodeEvent[] {
  const history = histories.get(node) ?? [];
  histories.set(node, history);
  return history;
}
