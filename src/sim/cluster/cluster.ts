import { assert } from '../../base/assert.ts';
import type { Address } from '../../base/machine.ts';
import { World, type WorldLimits } from '../world/world.ts';
import { SimNode, type Watcher } from './node.ts';
import type { SimNodeConfig } from './node-config.ts';

/** Serf's default gossip port. */
const GOSSIP_PORT = 7946;

export interface SimClusterOptions {
  readonly seed: number;
  /** The default configuration for added nodes. */
  readonly config?: SimNodeConfig;
  /** If true, watchers receive the nodes' log lines. */
  readonly log?: boolean;
  readonly limits?: WorldLimits;
}

/** A simulated cluster: named Serf nodes in one world, and their watchers. */
export class SimCluster {
  readonly world: World;
  readonly #options: SimClusterOptions;
  readonly #nodes = new Map<string, SimNode>();
  readonly #watchers: Watcher[] = [];
  #operations = 0;

  constructor(options: SimClusterOptions) {
    this.#options = options;
    this.world = new World(options.seed, options.limits);
  }

  /** All nodes, including stopped nodes, in the order in which they were added. */
  get nodes(): readonly SimNode[] {
    return [...this.#nodes.values()];
  }

  /** The nodes with a running or paused process. */
  get running(): readonly SimNode[] {
    return this.nodes.filter((node) => node.isRunning);
  }

  node(name: string): SimNode {
    const node = this.#nodes.get(name);
    assert(node !== undefined, `the node ${name} must exist`);
    return node;
  }

  /** Adds a watcher. Watchers are notified in the order in which they were added. */
  watch(watcher: Watcher): void {
    this.#watchers.push(watcher);
  }

  /** Adds and starts a node. By default, the node gets the next address in 10.0.0.0/8, with port 7946. */
  add(name: string, config: SimNodeConfig = this.#options.config ?? {}, address?: Address): SimNode {
    assert(!this.#nodes.has(name), `the name ${name} must not be in use`);
    const { seed, log = false } = this.#options;
    const node = new SimNode(name, address ?? addressOf(this.#nodes.size + 1), config, {
      world: this.world,
      seed,
      logs: log,
      notify: (call) => {
        for (const watcher of this.#watchers) call(watcher);
      },
      nextOperation: () => {
        this.#operations += 1;
        return this.#operations;
      },
    });
    this.#nodes.set(name, node);
    node.boot();
    return node;
  }
}

/** The address of the `n`-th node. Node 1 is 10.0.0.1. */
function addressOf(n: number): Address {
  return { ip: `10.${(n >>> 16) & 255}.${(n >>> 8) & 255}.${n & 255}`, port: GOSSIP_PORT };
}
