import { describe, expect, it } from 'vitest';
import { SimCluster } from '../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../src/sim/cluster/node.ts';
import type { SimNodeConfig } from '../../src/sim/cluster/node-config.ts';
import { measureStream } from '../bench/propagation/virtual.ts';
import { MEMBERLIST_ONLY } from '../support/machines/memberlist-only.ts';
import { formConverged } from './converged.ts';

/** Push/pulls are so rare that only a repair can deliver a missed event. */
const RARE = { pushPullIntervalMs: 1e9 } as const;
const REEVE: SimNodeConfig = { swim: RARE };

function clusterOf(size: number, seed: number, config: (index: number) => SimNodeConfig = () => REEVE) {
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  const deliveries: string[] = [];
  cluster.watch({
    published: (node, event) => void (event.type === 'user' && deliveries.push(`${node.name} ${event.name}`)),
  });
  const nodes = formConverged(cluster, size, config) as [SimNode, SimNode, ...SimNode[]];
  world.run(3_000 + 137 * seed);
  const setLoss = (victim: SimNode, conditions: { loss: number } | undefined): void => {
    for (const { address } of cluster.nodes) {
      world.link(address, victim.address, conditions);
      world.link(victim.address, address, conditions);
    }
  };
  return {
    cluster,
    world,
    nodes,
    deliveries,
    /** Drops the victim's datagrams for one second, during which `sender` sends an event. */
    lose(victim: SimNode, sender: SimNode, name: string): void {
      setLoss(victim, { loss: 1 });
      sender.userEvent(name, null);
      world.run(1_000);
      setLoss(victim, undefined);
    },
    join(name: string, config = REEVE): SimNode {
      const node = cluster.add(name, config);
      const targets = [{ address: nodes[0].address, label: 'seed' }];
      node.run((now, id) => node.serf.join(now, id, targets, { ignoreOld: true }));
      world.run(500);
      return node;
    },
    count: (name: string): number => deliveries.filter((line) => line.endsWith(` ${name}`)).length,
    repairs: (): number =>
      cluster.running
        .flatMap(({ serf }) => [...serf.counters])
        .reduce((sum, [name, count]) => (name.startsWith('event-repair:') ? sum + count : sum), 0),
  };
}

describe('event repair after one second of UDP loss', () => {
  const cases = [2, 3, 24].flatMap((size) => ['receiver', 'sender'].map((role) => ({ size, role })));

  it.each(cases)('delivers the first event of $size members once within 3 s if the $role lost it', (c) => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const { nodes, world, lose, count } = clusterOf(c.size, seed);
      lose(nodes[1], nodes[c.role === 'sender' ? 1 : 0], 'deploy');
      expect(count('deploy')).toBeLessThan(c.size);
      world.run(3_000);
      expect(count('deploy')).toBe(c.size);
    }
  });

  it.each(['receiver', 'sender'])(
    'reaches everyone if half follow the rules of Serf and the %s lost it',
    (role) => {
      const serf = { swim: { ...RARE, ...MEMBERLIST_ONLY } };
      const { nodes, world, lose, count } = clusterOf(24, 1, (i) => (i < 12 ? REEVE : serf));
      lose(nodes[1], nodes[role === 'sender' ? 1 : 0], 'deploy');
      world.run(8_000);
      expect(count('deploy')).toBe(24);
    },
  );

  it('works without coordinates', () => {
    const { nodes, world, lose, count } = clusterOf(2, 1, () => ({
      ...REEVE,
      serf: { disableCoordinates: true },
    }));
    lose(nodes[1], nodes[0], 'deploy');
    world.run(3_000);
    expect(count('deploy')).toBe(2);
  });

  it('gives a late joiner an event that it missed before a newer one, but none from before its join', () => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const { nodes, world, lose, join, deliveries } = clusterOf(8, seed);
      nodes[0].userEvent('old', null);
      world.run(2_000);
      const late = join('late');
      lose(late, nodes[0], 'missed');
      nodes[0].userEvent('newer', null);
      world.run(4_000);
      expect(deliveries.filter((line) => line.startsWith('late '))).toEqual(['late missed', 'late newer']);
    }
  });

  it('loses nothing at 100 events per second with 20% loss', () => {
    const run = {
      nodes: 24,
      perSecond: 100,
      seconds: 4,
      loss: 0.2,
      seed: 1,
      newsAtOnce: true,
      pushPull: true,
    };
    expect(measureStream(run).delivered).toBe(1);
  });
});

describe('members that differ legitimately', () => {
  it('do not repair after late joins, a restart from a snapshot, or with a smaller buffer', () => {
    const { nodes, world, join, repairs, deliveries } = clusterOf(4, 1);
    const send = (prefix: string): void => {
      for (let i = 0; i < 20; i += 1) {
        nodes[0].userEvent(`${prefix}${i}`, null);
        world.run(50);
      }
      world.run(3_000);
    };
    send('a');
    join('late');
    join('small', { ...REEVE, serf: { eventBuffer: 8 } });
    send('b');
    nodes[1].crash();
    nodes[1].boot();
    world.run(3_000);
    send('c');
    world.run(30_000);
    expect(repairs()).toBe(0);
    expect(new Set(deliveries).size).toBe(deliveries.length);
    expect(deliveries.filter((line) => /^(late|small) a/.test(line))).toEqual([]);
  });

  it('stop repairing once the two sides of a partition have exchanged their events', () => {
    const { nodes, world, repairs, count } = clusterOf(6, 1);
    const [left, right] = [nodes.slice(0, 3), nodes.slice(3)];
    const cut = (conditions: { loss: number } | undefined): void => {
      for (const { address: a } of left) {
        for (const { address: b } of right) {
          world.link(a, b, conditions);
          world.link(b, a, conditions);
        }
      }
    };
    cut({ loss: 1 });
    left[0]?.userEvent('left', null);
    right[0]?.userEvent('right', null);
    world.run(5_000);
    cut(undefined);
    world.run(5_000);
    const after = repairs();
    expect([count('left'), count('right')]).toEqual([6, 6]);
    expect(after).toBeLessThanOrEqual(12);
    world.run(60_000);
    expect(repairs()).toBe(after);
  });

  it('send no additional packets when idle, and no digests a minute after the last event', () => {
    const idle = (pushPullIntervalMs: number) => {
      const { nodes, world } = clusterOf(5, 1, () => ({
        swim: { pushPullIntervalMs, enableCompression: false },
      }));
      const during = (ms: number) => {
        const total = (key: 'datagramsOut' | 'datagramBytesOut'): number =>
          nodes.reduce((sum, { traffic }) => sum + traffic[key], 0);
        const before = [total('datagramsOut'), total('datagramBytesOut')] as const;
        world.run(ms);
        return { packets: total('datagramsOut') - before[0], bytes: total('datagramBytesOut') - before[1] };
      };
      nodes[0].userEvent('deploy', null);
      world.run(5_000);
      return { recent: during(56_000), later: during(20_000) };
    };
    const [on, off] = [idle(RARE.pushPullIntervalMs), idle(0)];
    expect(on.recent.packets).toBe(off.recent.packets);
    expect(on.recent.bytes).toBeGreaterThan(off.recent.bytes);
    expect(on.later).toEqual(off.later);
  });
});
