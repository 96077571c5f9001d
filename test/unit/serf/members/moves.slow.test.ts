import { describe, expect, it } from 'vitest';
import type { NetworkEffects } from '../../../../src/base/machine.ts';
import type { Serf } from '../../../../src/serf/serf.ts';
import { resumedConfig } from '../../../../src/serf/snapshot/resume.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf, type SerfNode, serfConfig } from '../../../support/machines/serf-node.ts';

const SECOND = 1_000;
const at = (host: number) => ({ ip: `127.0.0.${host}`, port: 7946 });

/** Adds a node that can move to another address. Its incarnations start at `lastIncarnation`. */
function addMovable(world: World, name: string, host: number, lastIncarnation: number) {
  let address = at(host);
  let network: NetworkEffects | undefined;
  const effects: NetworkEffects = {
    sendDatagram: (...args) => network?.sendDatagram(...args),
    openStream: (to) => network!.openStream(to),
    writeStream: (...args) => network?.writeStream(...args),
    closeStream: (id) => network?.closeStream(id),
  };
  const facade: Pick<World, 'add' | 'command'> = {
    add: (place, build) =>
      world.add(place, (first, random) => {
        network = first;
        return build(effects, random);
      }),
    command: (_place, call) => world.command(address, call),
  };
  const node = addSerf(facade as World, name, host, { swim: { lastIncarnation }, recordSnapshot: true });
  const move = (to: number): void => {
    world.kill(address, { powerLoss: true });
    address = at(to);
    world.add(address, (next) => {
      network = next;
      const running = (serf: Serf, key: keyof Serf) =>
        key === 'start' ? () => {} : (serf[key] as () => void)?.bind(serf);
      return new Proxy(node.serf, { get: (serf, key) => running(serf, key as keyof Serf) });
    });
    node.run((now) =>
      node.serf.move(now, { addr: Uint8Array.of(127, 0, 0, to), isKept: false, reason: 'test' }),
    );
  };
  return { ...node, move };
}

function cluster(size = 4) {
  const world = new World(1);
  const nodes = Array.from({ length: size }, (_, i) =>
    addMovable(world, `n${i + 1}`, i + 1, 1_000 * (i + 1)),
  );
  for (const node of nodes.slice(1)) node.join(nodes[0]!);
  world.run(5 * SECOND);
  const isolate = (host: number) => world.partition((from, to) => [from.ip, to.ip].includes(at(host).ip));
  return { world, nodes, isolate, mover: nodes[0]! };
}

const places = (node: SerfNode): string =>
  node.serf
    .members()
    .map(({ addr, status }) => (status === 'alive' ? addr.at(-1) : status))
    .join(' ');
const conflicts = (nodes: readonly SerfNode[]) =>
  nodes.flatMap((node) => node.texts()).filter((text) => /conflict/i.test(text));

describe('a running member that changes its address', () => {
  it.each([0, 2, 8, 120])('is accepted after %i s without an address', (seconds) => {
    const { world, nodes, mover, isolate } = cluster();
    isolate(1);
    world.run(seconds * SECOND);
    mover.move(9);
    world.run(5 * SECOND);
    for (const node of nodes) expect(places(node)).toBe('9 2 3 4');
    world.run(40 * SECOND);
    for (const node of nodes) expect(places(node)).toBe('9 2 3 4');
    expect(conflicts(nodes)).toEqual([]);
  });

  it('causes one update event, and is recorded in the snapshot', () => {
    const { world, nodes, mover } = cluster();
    mover.move(9);
    world.run(60 * SECOND);
    for (const node of nodes) {
      expect(node.eventTypes('n1')).toEqual(['member-join', 'member-update']);
      expect(node.records.join()).toContain('alive: n1 127.0.0.9:7946');
    }
  });

  it('is accepted by a member that missed the gossip, whose stale state changes nothing', () => {
    const { world, nodes, mover, isolate } = cluster();
    const sleeper = nodes[3]!;
    isolate(4);
    world.pause(at(4));
    mover.move(9);
    world.run(20 * SECOND);
    world.heal();
    world.resume(at(4));
    sleeper.join(nodes[1]!);
    world.run(8 * SECOND);
    for (const node of nodes) expect(places(node)).toBe('9 2 3 4');
    expect(conflicts(nodes.slice(0, 3))).toEqual([]);
  });

  it('is accepted when another member moves at the same time, and when it moves back', () => {
    const { world, nodes, mover } = cluster(3);
    mover.move(9);
    nodes[1]!.move(8);
    world.run(8 * SECOND);
    for (const node of nodes) expect(places(node)).toBe('9 8 3');
    mover.move(1);
    world.run(5 * SECOND);
    for (const node of nodes) expect(places(node)).toBe('1 8 3');
    expect(nodes.flatMap(({ evictions }) => evictions)).toEqual([]);
  });

  it.each([
    ['started later', 5_000],
    ['started earlier', 500],
    ['has the same incarnations', 1_000],
  ])(
    'keeps its name against a clone that %s and moves away from the same address',
    (_title, lastIncarnation) => {
      const { world, nodes, mover } = cluster();
      const swim = { addr: Uint8Array.of(127, 0, 0, 1), lastIncarnation };
      const clone = addSerf(world, 'n1', 9, { swim });
      clone.run((now) =>
        clone.serf.move(now, { addr: Uint8Array.of(127, 0, 0, 9), isKept: false, reason: 'test' }),
      );
      clone.join(nodes[1]!);
      world.run(60 * SECOND);
      for (const node of nodes) expect(places(node)).toBe('1 2 3 4');
      expect(nodes[1]!.eventTypes('n1')).toEqual(['member-join']);
      expect([clone.evictions.length, mover.evictions.length]).toEqual([1, 0]);
    },
  );

  it('keeps its name against a clone that starts at its former address', () => {
    const { world, nodes, mover } = cluster();
    mover.move(9);
    world.run(5 * SECOND);
    const clone = addSerf(world, 'n1', 1, { swim: { lastIncarnation: 5_000 } });
    clone.join(nodes[1]!);
    world.run(30 * SECOND);
    for (const node of nodes) expect(places(node)).toBe('9 2 3 4');
    expect([clone.evictions.length, mover.evictions.length]).toEqual([1, 0]);
  });
});

it('passes the new address and the former addresses to the next process in a restart', () => {
  const { world, mover } = cluster(2);
  mover.move(9);
  const { swim } = resumedConfig(serfConfig('n1', at(1)), mover.serf.resumeState(world.now).node);
  expect([swim.addr.at(-1), swim.moved?.since, swim.moved?.from.map((addr) => addr.at(-1))]).toEqual([
    9,
    1_000,
    [1],
  ]);
});
