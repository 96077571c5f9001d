import type { Millis } from '../../../src/base/machine.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode, Watcher } from '../../../src/sim/cluster/node.ts';
import { Disturbances } from './disturbances.ts';

/** Records for how long each pair of nodes has been running with no fault between them. */
export class Reach implements Watcher {
  readonly #cluster: SimCluster;
  readonly #disturbances: Disturbances;
  readonly #brokenAt = new Map<SimNode, Map<SimNode, Millis>>();
  readonly #restartedAt = new Map<SimNode, Millis>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#disturbances = new Disturbances(cluster);
  }

  started(node: SimNode): void {
    if (this.#brokenAt.has(node)) this.#restartedAt.set(node, this.#cluster.world.now);
    else this.#brokenAt.set(node, new Map());
  }

  poll(): void {
    const { running, world } = this.#cluster;
    this.#disturbances.poll();
    for (const a of running)
      for (const b of running)
        if (!this.#disturbances.isClear(a, b)) this.#brokenAt.get(a)?.set(b, world.now);
  }

  /** Infinite if the nodes have been within reach since their first start. */
  durationMs(a: SimNode, b: SimNode): Millis {
    if (!a.isRunning || !b.isRunning || !this.#disturbances.isClear(a, b)) return 0;
    const breaks = [this.#brokenAt.get(a)?.get(b), this.#restartedAt.get(a), this.#restartedAt.get(b)];
    return this.#cluster.world.now - Math.max(...breaks.filter((at) => at !== undefined));
  }
}
