import { describe, expect, it } from 'vitest';
import type { Millis } from '../../../src/base/machine.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { separate } from '../../../src/sim/world/network/conditions.ts';
import type { World } from '../../../src/sim/world/world.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged } from '../converged.ts';

const SECOND = 1_000;
/** All members have opened their liveness connections after this time. */
const SETTLED_MS = 12 * SECOND;

interface Setting {
  readonly members: number;
  readonly seed: number;
  /** The number of members that behave like Serf agents. */
  readonly plain?: number;
}

interface Scene {
  readonly cluster: SimCluster;
  readonly world: World;
  readonly nodes: readonly SimNode[];
  readonly victim: SimNode;
  /** Each failure report: the failed member, the reporter and the time. */
  readonly failures: { readonly name: string; readonly by: string; readonly at: Millis }[];
}

/**
 * Creates a cluster with liveness connections. Every second member behaves like Serf until there are `plain`
 * such members, or all members do.
 */
function scene({ members, seed, plain = 0 }: Setting): Scene {
  const cluster = new SimCluster({ seed });
  const nodes = formConverged(cluster, members, (i) => ({
    snapshot: false,
    ...(plain === members || (i % 2 === 1 && i < 2 * plain) ? { swim: MEMBERLIST_ONLY } : {}),
  }));
  const { world } = cluster;
  const failures: Scene['failures'] = [];
  cluster.watch({
    published(node, event) {
      if (event.type !== 'member-failed') return;
      for (const { name } of event.members) failures.push({ name, by: node.name, at: world.now });
    },
  });
  world.run(SETTLED_MS);
  return { cluster, world, nodes, victim: nodes[2] as SimNode, failures };
}

describe('a process that dies', () => {
  it.each([
    { members: 2 },
    { members: 3 },
    { members: 8 },
    { members: 24 },
    { members: 64 },
    { members: 24, plain: 12 },
  ])('is marked failed by all other members within two seconds: %o', (setting) => {
    for (const seed of [1, 2, 3, 4]) {
      const { world, nodes, victim = nodes[0] as SimNode, failures } = scene({ ...setting, seed });
      const killedAt = world.now;
      victim.crash();
      world.run(10 * SECOND);
      expect(new Set(failures.map(({ name }) => name))).toEqual(new Set([victim.name]));
      expect(failures).toHaveLength(nodes.length - 1);
      expect(Math.max(...failures.map(({ at }) => at - killedAt))).toBeLessThanOrEqual(2 * SECOND);
    }
  });
});

describe('half of all processes killed at once', () => {
  it.each([1, 2, 3])('are marked failed by all others within ten seconds: seed %i', (seed) => {
    const { world, nodes, failures } = scene({ members: 64, seed });
    const killed = nodes.slice(32);
    for (const node of killed) node.crash();
    world.run(10 * SECOND);
    expect(new Set(failures.map(({ name }) => name))).toEqual(new Set(killed.map(({ name }) => name)));
    expect(failures).toHaveLength(32 * 32);
  });
});

describe('a sweep behind a firewall that refuses TCP while UDP works', () => {
  it.each([1, 2, 3])('finds the killed processes and no others: seed %i', (seed) => {
    const on = scene({ members: 20, seed });
    const killed = on.nodes.slice(10);
    refuseStreams(on);
    for (const node of killed) node.crash();
    on.world.run(40 * SECOND);
    expect(new Set(on.failures.map(({ name }) => name))).toEqual(new Set(killed.map(({ name }) => name)));
  });
});

describe('a stalled agent behind a firewall that refuses TCP', () => {
  it.each([1, 2, 3])('is not marked failed by the sweeps of a mass failure: seed %i', (seed) => {
    const on = scene({ members: 16, seed });
    refuseAt(on);
    on.world.resetStreams(on.victim.address);
    on.world.run(10 * SECOND);
    const killed = on.nodes.slice(10);
    on.victim.pause();
    for (const node of killed) node.crash();
    on.world.run(3 * SECOND);
    on.victim.resume();
    on.world.run(30 * SECOND);
    expect(new Set(on.failures.map(({ name }) => name))).toEqual(new Set(killed.map(({ name }) => name)));
  });
});

describe('a host without power', () => {
  /** The time from a power loss until the last member reports it, summed over a few seeds. */
  function lastReports(setting: Omit<Setting, 'seed'>): Millis {
    let sum = 0;
    for (const seed of [1, 2, 3, 4, 5]) {
      const { world, nodes, victim, failures } = scene({ ...setting, seed });
      const darkAt = world.now;
      victim.crash({ powerLoss: true });
      sum += world.runUntil(() => failures.length === nodes.length - 1, 60 * SECOND, 10) ?? Number.NaN;
      expect(new Set(failures.map(({ name }) => name))).toEqual(new Set([victim.name]));
      expect(world.now - darkAt).toBeGreaterThan(3 * SECOND);
    }
    return sum;
  }

  it("is marked failed by all others in 0.7 x the time of Serf's rules, and no later when half are Serf agents", () => {
    const serfs = lastReports({ members: 16, plain: 16 });
    expect(lastReports({ members: 16 })).toBeLessThanOrEqual(0.7 * serfs);
    expect(lastReports({ members: 16, plain: 8 })).toBeLessThanOrEqual(serfs);
  });
});

describe('half of a cluster that dies at once', () => {
  it('is marked failed by all others within half a minute, as with Serf', () => {
    for (const seed of [1, 2, 3]) {
      const { world, nodes, failures } = scene({ members: 20, seed });
      const killedAt = world.now;
      const victims = nodes.slice(10);
      for (const victim of victims) victim.crash();
      world.run(40 * SECOND);
      expect(new Set(failures.map(({ name }) => name))).toEqual(new Set(victims.map(({ name }) => name)));
      expect(failures).toHaveLength(10 * 10);
      expect(Math.max(...failures.map(({ at }) => at - killedAt))).toBeLessThanOrEqual(30 * SECOND);
    }
  });
});

/** Faults that resemble a death although the member is alive. */
const CAUSES: readonly (readonly [what: string, act: (scene: Scene) => void])[] = [
  ...[300, 900, 1_200].map(
    (ms) => [`a restart that takes ${ms} ms`, (on: Scene) => restart(on, ms)] as const,
  ),
  [
    'a restart while the clocks of all others run four times as fast',
    (on) => {
      for (const { address } of on.nodes)
        if (address !== on.victim.address) on.world.setClockRate(address, 4);
      restart(on, 300);
    },
  ],
  [
    'a restart while the clocks of all others jump an hour',
    (on) => {
      on.victim.crash();
      on.world.run(100);
      for (const { address, isRunning } of on.nodes)
        if (isRunning) on.world.stepClock(address, 3_600 * SECOND);
      on.victim.boot();
      on.victim.join([on.nodes[0] as SimNode]);
    },
  ],
  [
    'a NAT that forgets the connections of a member that nobody can connect to',
    (on) => {
      refuseAt(on);
      on.world.resetStreams(on.victim.address);
    },
  ],
  [
    'a member without descriptors, which accepts nothing, while its neighbours change',
    (on) => {
      refuseAt(on);
      for (let i = 1; i <= 8; i += 1) {
        on.cluster.add(`new${i}`).join([on.nodes[0] as SimNode]);
        on.world.run(SECOND);
      }
    },
  ],
  [
    'a stopped process that goes on after four seconds: its host accepts connections',
    ({ victim, world }) => {
      victim.pause();
      world.run(4 * SECOND);
      victim.resume();
    },
  ],
  [
    'a host that is cut off for three seconds',
    ({ victim, world }) => {
      world.partition(separate([victim.address]));
      world.run(3 * SECOND);
      world.heal();
    },
  ],
  [
    'a switch that starts again within four and a half seconds, with four hosts behind it',
    ({ nodes, world }) => {
      world.partition(separate(nodes.slice(0, 4).map(({ address }) => address)));
      world.run(4.5 * SECOND);
      world.heal();
    },
  ],
  ['a firewall that cuts and refuses every connection', refuseStreams],
  [
    'such a firewall, and 30 % of all datagrams lost',
    (on) => {
      on.world.conditions.loss = 0.3;
      refuseStreams(on);
      on.world.run(3 * SECOND);
      // If this much loss lasted longer, members would suspect each other, with or without liveness
      // connections.
      on.world.conditions.loss = 0;
    },
  ],
  [
    'a restart of all other agents at once that takes a second',
    ({ nodes, world }) => {
      const [first, ...others] = nodes as [SimNode, ...SimNode[]];
      for (const node of others) node.crash();
      world.run(SECOND);
      for (const node of others) node.boot();
      for (const node of others) node.join([first]);
    },
  ],
];

function restart({ victim, nodes, world }: Scene, ms: Millis): void {
  victim.crash();
  world.run(ms);
  victim.boot();
  victim.join([nodes[0] as SimNode]);
}

/** Refuses connections to the victim, but still delivers datagrams. */
function refuseAt({ world, nodes, victim }: Scene): void {
  for (const { address } of nodes)
    world.link(address, victim.address, { ...world.conditions, streamRefuse: 1 });
}

function refuseStreams({ world, nodes }: Scene): void {
  world.conditions.streamRefuse = 1;
  for (const { address } of nodes) world.resetStreams(address);
}

describe('a process that comes back at another port', () => {
  it('is marked failed at the old port, as with Serf, because the first address keeps the name', () => {
    const { victim, nodes, world, failures } = scene({ members: 8, seed: 1 });
    const { ip, port } = victim.address;
    victim.crash();
    world.run(300);
    victim.boot({ ip, port: port + 1 });
    victim.join([nodes[0] as SimNode]);
    world.run(10 * SECOND);
    expect(failures.map(({ name }) => name)).toEqual(Array(nodes.length - 1).fill(victim.name));
  });
});

describe('no member is marked failed after', () => {
  it.each(CAUSES)('%s', (_what, act) => {
    for (const seed of [1, 2, 3, 4]) {
      const on = scene({ members: 16, seed });
      act(on);
      on.world.run(20 * SECOND);
      expect(on.failures).toEqual([]);
    }
  });
});
