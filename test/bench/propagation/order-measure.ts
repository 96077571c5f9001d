// Measures in virtual time how often user events overtake each other, and how often they wait for a gap in vain.

import { seededRandom } from '../../../src/base/random.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { formConverged } from '../../sim/converged.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';

const NODES = 12;
const EVENTS_PER_ROUND = 12;
/** The disturbance happens before this event of a round. */
const DISTURBED_EVENT = 2;
const EVENT_INTERVAL_MS = 700;
const POLL_MS = 50;
/** An event that is held this long has waited for the timeout. */
const FULL_WAIT_MS = 4_500;
const SETTLE_MS = 8_000;

interface Stage {
  readonly cluster: SimCluster;
  /** Never disturbed. */
  readonly seed: SimNode;
  /** A reeve agent that the disturbance may stop. */
  readonly victim: SimNode;
}

export interface OrderScenario {
  readonly loss?: number;
  /** So many members, the last ones, follow the rules of Serf. They send too, but are not measured. */
  readonly serfs?: number;
  /** If set, a round is one sender's burst of this many events, 1 ms apart. */
  readonly burst?: number;
  readonly disturb?: (stage: Stage) => void;
}

export interface OrderFigures {
  deliveries: number;
  /** The deliveries that came after one with a higher Lamport time. */
  overtaken: number;
  /** The deliveries that were held for at least one poll. */
  held: number;
  /** The deliveries that were held until the timeout. */
  timedOut: number;
}

function join(node: SimNode, { address }: SimNode): void {
  node.run((now, id) => node.serf.join(now, id, [{ address, label: 'seed' }], { ignoreOld: true }));
}

function restart({ cluster, seed, victim }: Stage, stop: () => void): void {
  stop();
  cluster.world.after(4_000, () => {
    if (victim.isRunning) victim.crash();
    victim.boot();
    join(victim, seed);
  });
}

const addHost = ({ cluster, seed }: Stage): void => join(cluster.add(`new${cluster.nodes.length}`), seed);

/** A host that brings its own past advances the cluster's clock with events that the cluster ignores. */
function addHostWithPast({ cluster, seed }: Stage): void {
  const host = cluster.add(`used${cluster.nodes.length}`);
  const ahead = Number(seed.serf.userEventLog.nextTime) + 10;
  for (let i = 0; i < ahead; i += 1) host.userEvent(`past${host.name}-${i}`, null);
  cluster.world.after(2_000, () => {
    host.crash();
    host.boot();
    join(host, seed);
    cluster.world.after(100, () => host.userEvent(`hello-${host.name}`, null));
  });
}

export const ORDER_SCENARIOS = {
  'no disturbance': {},
  'a new host joins': { disturb: addHost },
  'a host stops and returns': { disturb: (stage) => restart(stage, () => stage.victim.leave()) },
  'a host crashes and returns': { disturb: (stage) => restart(stage, () => stage.victim.crash()) },
  'a host with a higher clock joins': { disturb: addHostWithPast },
  'half are Serf agents': { serfs: NODES / 2 },
  'half are Serf agents, 10 % loss': { serfs: NODES / 2, loss: 0.1 },
  '10 % loss': { loss: 0.1 },
  'bursts of 100, 10 % loss': { burst: 100, loss: 0.1 },
  'bursts of 1,000, 10 % loss': { burst: 1_000, loss: 0.1 },
} as const satisfies Record<string, OrderScenario>;

/** Counts the deliveries of the reeve agents. The returned object is updated while the cluster runs. */
function watchOrder(cluster: SimCluster): OrderFigures {
  const { world } = cluster;
  const figures = { deliveries: 0, overtaken: 0, held: 0, timedOut: 0 };
  const newest = new Map<SimNode, number>();
  const heldSince = new Map<string, number>();
  const poll = (): void => {
    for (const node of cluster.running)
      for (const { name } of node.serf.userEventLog.held())
        if (!heldSince.has(`${node.name} ${name}`)) heldSince.set(`${node.name} ${name}`, world.now);
    world.after(POLL_MS, poll);
  };
  poll();
  cluster.watch({
    started: (node) => void newest.delete(node),
    published(node, event) {
      if (event.type !== 'user' || event.name.startsWith('past') || !node.config.swim.newsAtOnce) return;
      const since = heldSince.get(`${node.name} ${event.name}`);
      figures.deliveries += 1;
      if (since !== undefined) figures.held += 1;
      if (since !== undefined && world.now - since >= FULL_WAIT_MS) figures.timedOut += 1;
      if (event.ltime < (newest.get(node) ?? 0)) figures.overtaken += 1;
      else newest.set(node, event.ltime);
    },
  });
  return figures;
}

/** Each round has one disturbance, while random members send events. */
export function measureOrder(scenario: OrderScenario, rounds: number, seedNumber: number): OrderFigures {
  const { loss = 0, serfs = 0, burst, disturb } = scenario;
  const cluster = new SimCluster({ seed: seedNumber });
  const { world } = cluster;
  const random = seededRandom(seedNumber, 'senders');
  const nodes = formConverged(cluster, NODES, (i) => ({
    swim: { enableCompression: false, ...(i >= NODES - serfs && MEMBERLIST_ONLY) },
  }));
  const [seed, victim, ...senders] = nodes as [SimNode, SimNode, ...SimNode[]];
  world.run(4_000);
  world.conditions.loss = loss;
  const figures = watchOrder(cluster);
  for (let round = 0; round < rounds; round += 1) {
    for (let i = 0; i < (burst ?? EVENTS_PER_ROUND); i += 1) {
      if (i === DISTURBED_EVENT) disturb?.({ cluster, seed, victim });
      const sender = burst === undefined ? (senders[random.below(senders.length)] ?? seed) : seed;
      while (!sender.userEvent(`e${round}-${i}`, null)) world.run(1);
      world.run(burst === undefined ? EVENT_INTERVAL_MS : 1);
    }
    world.run(SETTLE_MS);
  }
  return figures;
}
