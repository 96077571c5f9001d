import { seededRandom } from '../../../src/base/random.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { formConverged } from '../../sim/converged.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';

/** What is measured, over one cluster's events one after the other. */
export interface NewsRun {
  readonly nodes: number;
  readonly events: number;
  /** Share of datagrams lost while events are sent. */
  readonly loss: number;
  readonly seed: number;
  /** False: news waits for rounds everywhere, as in Serf. */
  readonly newsAtOnce: boolean;
  /** So many of the nodes, the last ones, stand for agents of Serf. */
  readonly serfs?: number;
  /** True to run periodic push/pulls and event repair, as agents do. Otherwise only gossip delivers events. */
  readonly pushPull?: boolean;
}

export interface NewsFigures {
  /** Milliseconds to each other node. */
  readonly each: readonly number[];
  /** Milliseconds to the last node, for the events that reached every member. */
  readonly last: readonly number[];
  /** Events that never reached some member. */
  readonly missing: number;
  /** Per node and event, without what an idle cluster sends. */
  readonly packets: number;
  readonly bytes: number;
  /** What a node sends in a second without news. */
  readonly idle: Traffic;
}

/** How long an event is given. */
const EVENT_MS = 1500;
/** How long the last events of a stream are given. */
const LATE_MS = 4000;
/** How long push/pulls are given to deliver the events that are still missing at the end of a run. */
const MAX_RECOVERY_MS = 300_000;

/** What is measured over a stream of events. */
export interface StreamRun extends Omit<NewsRun, 'events'> {
  readonly perSecond: number;
  readonly seconds: number;
  /** So many of the nodes, the first ones, send in turn; one where nothing is said. */
  readonly senders?: number;
}

export interface StreamFigures {
  /** Milliseconds to each other node. */
  readonly each: readonly number[];
  /** Share of the deliveries there could be. */
  readonly delivered: number;
  /** Per node and event, without what an idle cluster sends. */
  readonly packets: number;
}

/** A converged cluster in virtual time, and what it sends in ten seconds without news. */
function quietCluster({ nodes: n, seed, newsAtOnce, serfs = 0, pushPull }: Omit<NewsRun, 'events'>) {
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  Object.assign(world.conditions, { latencyMs: 0.2, tailMs: 0.3 });
  const swim = { enableCompression: false, newsAtOnce, ...(!pushPull && { pushPullIntervalMs: 0 }) };
  const nodes = formConverged(cluster, n, (i) => ({
    snapshot: false,
    swim: { ...swim, ...(i >= n - serfs && MEMBERLIST_ONLY) },
  }));
  world.run(4000);
  const idleFrom = traffic(nodes);
  world.run(10_000);
  return { cluster, world, nodes, idle: difference(traffic(nodes), idleFrom) };
}

/** Sends events at a steady rate, and waits for those that come late. */
export function measureStream(run: StreamRun): StreamFigures {
  const { nodes: n, perSecond, seconds, loss, senders = 1 } = run;
  const { cluster, world, nodes, idle } = quietCluster(run);
  world.conditions.loss = loss;
  const sent = new Map<string, { readonly at: number; readonly by: SimNode }>();
  const each: number[] = [];
  cluster.watch({
    published(node, event) {
      const origin = event.type === 'user' ? sent.get(event.name) : undefined;
      if (origin !== undefined && node !== origin.by) each.push(world.now - origin.at);
    },
  });
  const [from, start] = [traffic(nodes), world.now];
  const events = perSecond * seconds;
  for (let i = 0; i < events; i += 1) {
    const by = nodes[i % senders] as SimNode;
    sent.set(`e${i}`, { at: world.now, by });
    by.userEvent(`e${i}`, new Uint8Array(10));
    world.run(1000 / perSecond);
  }
  world.run(LATE_MS);
  const [packets] = difference(traffic(nodes), from);
  const idles = (world.now - start) / 10_000;
  if (run.pushPull) world.runUntil(() => each.length === events * (n - 1), MAX_RECOVERY_MS, 1000);
  return {
    each,
    delivered: each.length / events / (n - 1),
    packets: (packets - idles * idle[0]) / events / n,
  };
}

/** Sends single events in a converged cluster in virtual time and sees where they arrive. */
export function measureNews(run: NewsRun): NewsFigures {
  const { nodes: n, events, loss, seed } = run;
  const { cluster, world, nodes, idle } = quietCluster(run);
  world.conditions.loss = loss;
  const random = seededRandom(seed, 'schedule');
  const sent = new Map<string, { readonly at: number; readonly got: number[] }>();
  cluster.watch({
    published(_node, event) {
      const origin = event.type === 'user' ? sent.get(event.name) : undefined;
      origin?.got.push(world.now - origin.at);
    },
  });
  const [from, start] = [traffic(nodes), world.now];
  for (let i = 0; i < events; i += 1) {
    const name = `e${i}`;
    sent.set(name, { at: world.now, got: [] });
    (nodes[random.below(n)] as SimNode).userEvent(name, new Uint8Array(10));
    world.run(EVENT_MS + 200 * random.float());
  }
  const [packets, bytes] = difference(traffic(nodes), from);
  const idles = (world.now - start) / 10_000;
  const all = [...sent.values()].map(({ got }) => got);
  if (run.pushPull) world.runUntil(() => all.every((got) => got.length === n), MAX_RECOVERY_MS, 1000);
  const last = all.filter((got) => got.length === n).map((got) => Math.max(...got));
  return {
    each: all.flat().filter((ms) => ms > 0),
    last,
    missing: events - last.length,
    packets: (packets - idles * idle[0]) / events / n,
    bytes: (bytes - idles * idle[1]) / events / n,
    idle: [idle[0] / 10 / n, idle[1] / 10 / n],
  };
}

type Traffic = readonly [packets: number, bytes: number];

function traffic(nodes: readonly SimNode[]): Traffic {
  let [packets, bytes] = [0, 0];
  for (const node of nodes) {
    packets += node.traffic.datagramsOut;
    bytes += node.traffic.datagramBytesOut;
  }
  return [packets, bytes];
}

function difference(later: Traffic, earlier: Traffic): Traffic {
  return [later[0] - earlier[0], later[1] - earlier[1]];
}
