import { describe, expect, it } from 'vitest';
import { World } from '../../src/sim/world/world.ts';
import { addSerf, serfCluster } from '../support/machines/serf-node.ts';

const MINUTE = 60_000;
const LATENCY_MS = 10;

/** n3 dies and is purged while n4 is suspended. */
function setup() {
  const world = new World(3);
  const [a, b, gone, sleeper] = serfCluster(world, 4);
  gone.run((now, operation) => gone.serf.setTags(now, operation, new Map([['v', 'old']])));
  world.run(5_000);
  world.partition((from, to) => [from.ip, to.ip].includes(sleeper.address.ip), 'suspended');
  world.pause(sleeper.address);
  world.kill(gone.address);
  world.run(2 * MINUTE);
  world.conditions.latencyMs = LATENCY_MS;
  for (const node of [a, b]) node.events.length = 0;
  const resume = (through = a) => {
    world.heal('suspended');
    world.resume(sleeper.address);
    sleeper.join(through);
    world.run(MINUTE);
  };
  return { world, a, b, gone, resume };
}

const warnings = (node) => node.log.filter(({ level }) => level === 'WARN' || level === 'ERR');

describe('a stale peer', () => {
  it('does not bring a purged member back, even on a host that has joined since', () => {
    const { world, a, b, resume } = setup();
    const late = addSerf(world, 'n5', 5);
    late.join(a);
    world.run(1_000);
    resume(late);
    expect([a, b, late].flatMap((node) => node.eventTypes('n3'))).toEqual([]);
  });

  it('does not restore the tags that a member had before its restart', () => {
    const { world, a, b, resume } = setup();
    addSerf(world, 'n3', 3, { tags: { v: 'new' } }).join(a);
    world.run(5_000);
    resume();
    expect([a, b].map((node) => node.eventTypes('n3'))).toEqual([['member-join'], ['member-join']]);
  });
});

describe('a member that really returns', () => {
  const joinMs = (name: string, host: number, prepare = (_cluster) => {}) => {
    const cluster = setup();
    const { world, a, b } = cluster;
    const node = addSerf(world, name, host);
    prepare(cluster);
    node.join(a);
    const listedMs = (peer) =>
      world.runUntil(() => peer.member(name)?.status === 'alive', MINUTE) ?? Infinity;
    return { seed: listedMs(a), other: listedMs(b), node };
  };

  it.each([3, 9])('is listed at host %i within a round trip of a new member, and logs no warning', (host) => {
    const [fresh, back] = [joinMs('new', 8), joinMs('n3', host)];
    expect(back.seed).toBeCloseTo(fresh.seed, 0);
    expect(back.other).toBeLessThanOrEqual(fresh.other + 2 * LATENCY_MS + 1);
    expect(warnings(back.node)).toEqual([]);
  });

  it('is listed within 2 s if its UDP is blocked', () => {
    const { seed, other } = joinMs('n3', 3, ({ world, a, b, gone }) => {
      for (const peer of [a, b]) world.link(peer.address, gone.address, { loss: 1 });
    });
    expect(seed + other).toBeLessThan(2_000);
  });

  it('is listed after a partition by a peer that still cannot reach it, through its refutation', () => {
    const world = new World(4);
    const [a, , , , far] = serfCluster(world, 5);
    const isFar = ({ ip }) => ip >= '127.0.0.4';
    world.partition((from, to) => isFar(from) !== isFar(to), 'halves');
    world.run(2 * MINUTE);
    world.partition(
      (from, to) => [a, far].every(({ address }) => [from.ip, to.ip].includes(address.ip)),
      'link',
    );
    world.heal('halves');
    world.run(MINUTE);
    expect(a.member('n5')?.status).toBe('alive');
  });
});

it('heals a partition without a warning', () => {
  const world = new World(5);
  const nodes = serfCluster(world, 8);
  world.partition((from, to) => from.ip > '127.0.0.4' !== to.ip > '127.0.0.4');
  world.run(2 * MINUTE);
  for (const node of nodes) node.log.length = 0;
  world.heal();
  world.run(10_000);
  expect(nodes.flatMap((node) => node.view()).filter((entry) => entry.endsWith(':alive'))).toHaveLength(64);
  expect(nodes.flatMap(warnings)).toEqual([]);
});
