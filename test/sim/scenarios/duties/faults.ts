import { seededRandom } from '../../../../src/base/random.ts';
import type { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import type { HostedDuty } from './hosted.ts';

/** Where a fault strikes. */
export interface Scene {
  readonly cluster: SimCluster;
  readonly hosts: readonly HostedDuty[];
  readonly owner: HostedDuty;
  readonly seed: number;
}

interface Fault {
  /** What happens, for people. */
  readonly what: string;
  /** Begins it; returns after how many milliseconds it is over. */
  readonly strike: (scene: Scene) => number;
}

const SECOND = 1_000;
/** How long partitions last. */
const PARTITION_MS = 60 * SECOND;

/** Everything that can happen to the owner of a duty. */
export const FAULTS = {
  leave: {
    what: 'the agent leaves or stops gracefully',
    strike({ owner }) {
      owner.retire(() => owner.node.leave());
      return 0;
    },
  },
  move: {
    what: '`reeve duty move`',
    strike({ hosts, owner }) {
      hosts.find((host) => host !== owner)?.take();
      return 0;
    },
  },
  crash: {
    what: 'the agent is killed, and its work stops with it',
    strike({ owner }) {
      owner.node.crash();
      owner.die({ withMachine: true });
      return 0;
    },
  },
  'power-loss': {
    what: 'the host loses power',
    strike({ owner }) {
      owner.node.crash({ powerLoss: true });
      owner.die({ withMachine: true });
      return 0;
    },
  },
  restart: {
    what: 'the agent is killed and restarts after 1 to 5 seconds; its work continues',
    strike({ cluster, owner, seed }) {
      owner.node.crash();
      owner.die({ withMachine: false });
      const awayMs = between(seed, 1 * SECOND, 5 * SECOND);
      cluster.world.after(awayMs, () => revive(owner));
      return awayMs;
    },
  },
  'late-restart': {
    what: 'the agent is killed and restarts after 20 to 60 seconds; its work continues',
    strike({ cluster, owner, seed }) {
      owner.node.crash();
      owner.die({ withMachine: false });
      const awayMs = between(seed, 20 * SECOND, 60 * SECOND);
      cluster.world.after(awayMs, () => revive(owner));
      return awayMs;
    },
  },
  stall: {
    what: 'the host is paused for 1 to 60 seconds',
    strike({ cluster, owner, seed }) {
      owner.node.pause();
      owner.stoppedOrWoke();
      const pauseMs = between(seed, 1 * SECOND, 60 * SECOND);
      cluster.world.after(pauseMs, () => {
        owner.node.resume();
        owner.stoppedOrWoke();
      });
      return pauseMs;
    },
  },
  'cut-off': {
    what: 'the host is isolated for a minute',
    strike: (scene) => cut(scene, 1),
  },
  partition: {
    what: 'a one-minute partition, with the owner on the smaller side',
    strike: (scene) => cut(scene, Math.floor((scene.hosts.length - 1) / 2)),
  },
  'partition-beside': {
    what: 'a one-minute partition, with the owner on the larger side',
    strike: (scene) => cut(scene, Math.floor(scene.hosts.length / 2) + 1),
  },
} as const satisfies Readonly<Record<string, Fault>>;

export type FaultName = keyof typeof FAULTS;

function revive(owner: HostedDuty): void {
  owner.node.boot();
  owner.start();
}

/** Parts the owner and the next ones, `size` in all, from the others. */
function cut({ cluster, hosts, owner }: Scene, size: number): number {
  const others = hosts.filter((host) => host !== owner).slice(0, size - 1);
  const side = new Set([owner, ...others].map(({ node }) => node.address.ip));
  cluster.world.partition((from, to) => side.has(from.ip) !== side.has(to.ip));
  cluster.world.after(PARTITION_MS, () => cluster.world.heal());
  return PARTITION_MS;
}

function between(seed: number, least: number, most: number): number {
  return least + seededRandom(seed, 'how long').float() * (most - least);
}
