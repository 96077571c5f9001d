import type { Millis } from '../../../src/base/machine.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { IDEAL_CONDITIONS, type NetworkConditions } from '../../../src/sim/world/network/conditions.ts';

/** The longest time for which a randomized scenario clogs a link. */
const MAX_CLOG_MS = 20_000;
const HARMFUL = [
  'loss',
  'corrupt',
  'mtuBytes',
  'tailMs',
  'jitterMs',
] as const satisfies (keyof NetworkConditions)[];

/** Determines whether the injected faults could keep an announcement from an observer. */
export class Disturbances {
  readonly #cluster: SimCluster;
  readonly #clocks = new Map<SimNode, Millis>();
  readonly #stalled = new Set<SimNode>();
  #clogs = 0;
  #cloggedUntil: Millis = 0;
  #isLossy = false;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  poll(): void {
    const { world, nodes } = this.#cluster;
    const { clog } = world.faults;
    if (clog > this.#clogs) this.#cloggedUntil = world.now + MAX_CLOG_MS;
    this.#clogs = clog;
    this.#isLossy =
      world.now < this.#cloggedUntil ||
      HARMFUL.some((key) => world.conditions[key] !== IDEAL_CONDITIONS[key]);
    this.#stalled.clear();
    for (const node of nodes) {
      const time = world.localTime(node.address);
      if (time === this.#clocks.get(node)) this.#stalled.add(node);
      this.#clocks.set(node, time);
    }
  }

  /** True if no fault affects the two nodes or the path between them. */
  isClear(a: SimNode, b: SimNode): boolean {
    const { world } = this.#cluster;
    if (this.#isLossy || a.isPaused || b.isPaused || this.#stalled.has(a) || this.#stalled.has(b))
      return false;
    return !world.isCut(a.address, b.address) && !world.isCut(b.address, a.address);
  }
}
