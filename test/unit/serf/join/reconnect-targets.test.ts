import { describe, expect, it } from 'vitest';
import type { Address } from '../../../../src/base/machine.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import type { MemberEvent } from '../../../../src/events/event.ts';
import { RETRY_SCHEDULES, ReconnectTargets } from '../../../../src/serf/join/reconnect-targets.ts';
import { memberInfo } from '../../../../src/serf/members/table.ts';
import { Snapshot } from '../../../../src/serf/snapshot/snapshot.ts';
import { World } from '../../../../src/sim/world/world.ts';
import {
  addSerf,
  type SerfNode,
  type SerfOverrides,
  serfCluster,
} from '../../../support/machines/serf-node.ts';
import { facts } from '../../../support/machines/serf-parts.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
/** Failed members are reaped after a minute, so that minutes of partition are a long one. */
const REAPS_SOON: SerfOverrides = { reconnectTimeoutMs: MINUTE };
/** The bound for two halves to become one again. */
const HEAL_MS = MINUTE;

const place = (host: number): Address => ({ ip: `10.0.0.${host}`, port: 7946 });

function event(type: MemberEvent['type'], name: string, host: number, status: 'failed' | 'left' | 'alive') {
  return { type, members: [memberInfo(facts(name, host), new Map(), status)] };
}

const list = () => new ReconnectTargets(seededRandom(1));
const lostOf = (wanted: ReconnectTargets, now = 0): string[] =>
  wanted.all(now, 'lost').map(({ name }) => name);

describe('reconnect targets', () => {
  it('are those that failed, and those of them that were reaped; not those that left or were removed', () => {
    const wanted = list();
    wanted.see(0, event('member-reap', 'reaped', 1, 'failed'));
    wanted.see(0, event('member-reap', 'left', 2, 'left'));
    wanted.see(0, event('member-failed', 'down', 3, 'failed'));
    expect(lostOf(wanted)).toEqual(['reaped']);
    expect(wanted.all(0, 'failed')).toMatchObject([{ name: 'down', address: place(3), since: 0 }]);
    wanted.see(9, event('member-reap', 'down', 3, 'failed'));
    expect([lostOf(wanted), wanted.all(9, 'failed')]).toEqual([['reaped', 'down'], []]);
  });

  it.each([
    ['joins again', event('member-join', 'x', 9, 'alive')],
    ['leaves', event('member-leave', 'x', 1, 'left')],
    ['finds another name at its address', event('member-join', 'y', 1, 'alive')],
  ])('a member that %s is no longer a target', (_what, next) => {
    const wanted = list();
    wanted.see(0, event('member-reap', 'x', 1, 'failed'));
    wanted.see(0, next);
    expect(wanted.isEmpty).toBe(true);
  });

  it.each(['failed', 'lost', 'claimed'] as const)(
    '%s: the oldest is evicted when there are too many',
    (why) => {
      const wanted = list();
      const { limit } = RETRY_SCHEDULES[why];
      for (let i = 0; i <= limit; i += 1) wanted.add(i, why, { name: `n${i}`, address: place(2) });
      const names = wanted.all(limit, why).map(({ name }) => name);
      expect([names.length, names[0], names.at(-1)]).toEqual([limit, 'n1', `n${limit}`]);
    },
  );

  it.each(['lost', 'claimed'] as const)('%s: eventually forgotten', (why) => {
    const wanted = list();
    wanted.add(0, why, { name: 'x', address: place(1) });
    expect(wanted.all(RETRY_SCHEDULES[why].keepMs, why)).toHaveLength(1);
    expect(wanted.all(RETRY_SCHEDULES[why].keepMs + 1, why)).toEqual([]);
    expect(wanted.isEmpty).toBe(true);
  });

  it('are tried once per interval, at different times for members that were lost together', () => {
    const wanted = list();
    const names = Array.from({ length: 20 }, (_, i) => `n${i}`);
    for (const name of names) wanted.add(0, 'lost', { name, address: place(1) });
    const turns = Array.from({ length: 30 }, (_, i) => wanted.due((i + 1) * SECOND).map(({ name }) => name));
    expect(turns.slice(0, 15).flat().sort()).toEqual([...names].sort());
    expect(turns.slice(15)).toEqual(turns.slice(0, 15));
    expect(Math.max(...turns.map(({ length }) => length))).toBeLessThan(6);
  });
});

const wholes = (nodes: readonly SerfNode[]): boolean =>
  nodes.every(
    (node) => node.serf.members().filter(({ status }) => status === 'alive').length === nodes.length,
  );

/** Cuts off the nodes from number `from` on, and waits until each side has forgotten the other. */
function forgetEachOther(world: World, nodes: readonly SerfNode[], from: number): void {
  const second = new Set(nodes.slice(from).map(({ address }) => address.ip));
  world.partition((a, b) => second.has(a.ip) !== second.has(b.ip));
  world.run(10 * MINUTE);
  for (const [i, node] of nodes.entries()) {
    expect(node.serf.members()).toHaveLength(i < from ? from : nodes.length - from);
  }
}

describe('reconnecting to lost members', () => {
  it('a member that was force-removed during a partition is not retried and does not return', () => {
    const world = new World(4);
    const [a, b, c] = serfCluster(world, 3, REAPS_SOON) as [SerfNode, SerfNode, SerfNode];
    world.kill(c.address);
    world.run(30 * SECOND);
    a.run((now, operation) => a.serf.forceLeave(now, operation, 'n3', true));
    world.run(10 * MINUTE);
    expect([a.view(), b.view()]).toEqual([
      ['n1:alive', 'n2:alive'],
      ['n1:alive', 'n2:alive'],
    ]);
    expect([...a.texts(), ...b.texts()].filter((text) => /after reap/.test(text))).toEqual([]);
  });

  it('pruning a reaped member stops reconnect attempts, in memory and in the snapshot', () => {
    const world = new World(5);
    const recording = { ...REAPS_SOON, recordSnapshot: true };
    const [a, , c] = serfCluster(world, 3, recording) as [SerfNode, SerfNode, SerfNode];
    world.kill(c.address);
    world.run(5 * MINUTE);
    const searches = (): number => a.texts().filter((text) => /after reap to n3 /.test(text)).length;
    expect(searches()).toBeGreaterThan(0);
    a.run((now, operation) => a.serf.forceLeave(now, operation, 'n3', true));
    const before = searches();
    world.run(10 * MINUTE);
    expect(searches()).toBe(before);
    const snapshot = new Snapshot(false);
    for (const line of a.records) snapshot.apply(line.startsWith('# failed') ? `${line} 1000` : line);
    expect(snapshot.failed).toEqual([]);
  });

  it('no reconnect is attempted while leaving', () => {
    const world = new World(6);
    const nodes = serfCluster(world, 2, REAPS_SOON);
    const [a] = nodes as [SerfNode, SerfNode];
    forgetEachOther(world, nodes, 1);
    const searches = (): number => a.texts().filter((text) => /after reap/.test(text)).length;
    a.run((now, operation) => a.serf.leave(now, operation));
    const before = searches();
    world.run(5 * MINUTE);
    expect(searches()).toBe(before);
  });

  it('a restarted node keeps reconnecting to members of its earlier run', () => {
    const world = new World(7);
    const known = { name: 'b', address: { ip: '127.0.0.2', port: 7946 } };
    const a = addSerf(world, 'a', 1, { previousNodes: { alive: [known], failed: [] } });
    world.run(5 * MINUTE);
    const b = addSerf(world, 'b', 2);
    expect(world.runUntil(() => wholes([a, b]), 10 * MINUTE)).toBeLessThanOrEqual(HEAL_MS);
  });
});

describe('a new name at an old address', () => {
  it('retires the member that failed there: reaped, and tried no more', () => {
    const world = new World(8);
    const [a, b] = serfCluster(world, 2) as [SerfNode, SerfNode];
    world.kill(b.address);
    world.runUntil(() => a.member('n2')?.status === 'failed', MINUTE);
    const renamed = addSerf(world, 'new', 2);
    renamed.join(a);
    world.run(SECOND);
    expect(a.view()).toEqual(['n1:alive', 'new:alive']);
    expect(a.eventTypes('n2').slice(-2)).toEqual(['member-failed', 'member-reap']);
    const at = a.texts().length;
    world.run(5 * MINUTE);
    expect(
      a
        .texts()
        .slice(at)
        .filter((text) => /reconnect/.test(text)),
    ).toEqual([]);
  });

  it('does not affect a member that is alive at that address or failed at another', () => {
    const world = new World(9);
    const [a, b] = serfCluster(world, 3) as [SerfNode, SerfNode, SerfNode];
    world.kill(b.address);
    world.runUntil(() => a.member('n2')?.status === 'failed', MINUTE);
    const other = addSerf(world, 'new', 9);
    other.join(a);
    world.run(5 * SECOND);
    expect(a.view()).toEqual(['n1:alive', 'n2:failed', 'n3:alive', 'new:alive']);
  });
});
