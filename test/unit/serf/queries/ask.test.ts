import { describe, expect, it } from 'vitest';
import { World } from '../../../../src/sim/world/world.ts';
import { Keyring } from '../../../../src/wire/keyring.ts';
import { addSerf, type SerfNode, type SerfOverrides } from '../../../support/machines/serf-node.ts';

function cluster(size: number, settings: SerfOverrides = {}) {
  const world = new World(7);
  const add = (): SerfNode => {
    const node = addSerf(world, `n${nodes.length + 1}`, nodes.length + 1, settings);
    if (nodes.push(node) > 1) node.join(nodes[0]);
    return node;
  };
  const nodes: SerfNode[] = [];
  while (nodes.length < size) add();
  world.run(5_000);
  /** Returns the names of the queries that a node runs if it joins now. */
  const runByNewcomer = (): string[] => {
    const node = add();
    world.run(5_000);
    return node.queries().map(({ name }) => name);
  };
  return { world, nodes, runByNewcomer };
}

describe('a node without a live peer', () => {
  it.each([
    ['at its deadline', { timeoutMs: 100 }],
    ['with its own ack', { timeoutMs: 60_000, until: 'acks', requestAck: true }],
  ] as const)('withdraws a query that has ended %s, and keeps a running one', (_how, params) => {
    const { world, nodes, runByNewcomer } = cluster(1);
    nodes[0].ask({ name: 'running', timeoutMs: 60_000 });
    nodes[0].ask({ name: 'ended', ...params });
    world.run(200);
    expect(runByNewcomer()).toEqual(['running']);
  });

  it.each([
    ['its own', 0],
    ["the peer's", 1],
  ])('withdraws %s query when its last peer leaves', (_whose, sender) => {
    // With so many retransmissions, the query is still queued at the leave.
    const { world, nodes, runByNewcomer } = cluster(2, { swim: { retransmitMult: 20 } });
    nodes[sender].ask({ name: 'ended', timeoutMs: 1 });
    world.run(10);
    nodes[1].run((now, operation) => nodes[1].serf.leave(now, operation));
    world.run(60_000);
    expect(runByNewcomer()).toEqual([]);
  });
});

describe('a query near the size of a datagram', () => {
  const key = new Uint8Array(32);
  const querySizeLimit = 4_096;

  it.each([
    ['plain gossip', {}],
    ['encryption and a label', { keyring: new Keyring([key], key), label: Buffer.from('production') }],
  ])('is refused only if %s cannot carry it', (_what, swim) => {
    const { world, nodes } = cluster(2, { querySizeLimit, swim });
    let accepted = 0;
    expect(() => {
      for (; accepted < 200; accepted += 1) {
        nodes[0].ask({ name: 'q', payload: new Uint8Array(1_200 + accepted) });
        world.run(500);
      }
    }).toThrow(/cannot reach other members, because gossip carries at most 13\d\d bytes/);
    expect(accepted).toBeGreaterThan(0);
    expect(nodes.map((node) => node.queries().length)).toEqual([accepted, accepted]);
  });

  it.each([
    ['names only its sender', 2, ['n1']],
    ['has a lone sender', 1, []],
  ])('is accepted beyond that size if it %s, and is not queued', (_what, size, filterNodes) => {
    const { world, nodes } = cluster(size, { querySizeLimit });
    nodes[0].ask({ name: 'q', payload: new Uint8Array(2_000), filterNodes });
    world.run(100);
    expect(nodes[0].queries()).toHaveLength(1);
    expect(nodes[0].serf.stats().get('query_queue')).toBe('0');
  });
});

it('sends a query with protocol version 4, the first that has queries', () => {
  const { nodes } = cluster(1, { protocolVersion: 4 });
  nodes[0].ask({ name: 'q' });
  expect(nodes[0].queries()).toHaveLength(1);
});
