import { describe, expect, it } from 'vitest';
import { EventBackpressure } from '../../../../src/serf/events/backpressure.ts';
import { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { formConverged } from '../../../sim/converged.ts';
import { bench, facts } from '../../../support/machines/serf-parts.ts';

/** A cluster whose first member sends. */
function scene(members: number) {
  const cluster = new SimCluster({ seed: 1 });
  const { world } = cluster;
  const nodes = formConverged(cluster, members, { snapshot: false, swim: { pushPullIntervalMs: 0 } });
  const [sender, ...others] = nodes as [SimNode, ...SimNode[]];
  world.run(4_000);
  /** How many of the events were taken. */
  const send = (count: number, everyMs: number, payload: Uint8Array | null = null): number => {
    let taken = 0;
    for (let i = 0; i < count; i += 1) {
      if (sender.userEvent('e', payload)) taken += 1;
      if (everyMs > 0) world.run(everyMs);
    }
    return taken;
  };
  const counts = (name: string): number[] => others.map(({ serf }) => serf.counters.get(name) ?? 0);
  return { world, sender, others, send, counts };
}

describe('events sent faster than the cluster receives them', () => {
  it('are rejected and counted; accepted events arrive, and then new ones are accepted again', () => {
    const { world, sender, send, counts } = scene(3);
    expect(send(2_000, 0)).toBe(1_024);
    world.command(sender.address, (now) => {
      expect(() => sender.serf.userEvent(now, 'e', null, false)).toThrow(/can carry: members such as n[23] /);
    });
    expect(sender.serf.counters.get('drop:event-backlog')).toBe(1);
    world.run(10);
    expect(send(1, 1_000)).toBe(1);
    expect(counts('serf.events')).toEqual([1_025, 1_025]);
  });

  it('leave a batch for root if an unprivileged client sends them', () => {
    const { world, sender, send } = scene(3);
    world.command(sender.address, (now) => {
      while (sender.serf.canSendEvent(now, true)) sender.serf.userEvent(now, 'e', null, false, true);
      expect(() => sender.serf.userEvent(now, 'e', null, false, true)).toThrow('can carry');
    });
    expect(send(100, 0)).toBe(64);
    world.run(10);
    world.command(sender.address, (now) => expect(sender.serf.canSendEvent(now, true)).toBe(true));
  });

  it('are rejected sooner when they are large', () => {
    expect(scene(3).send(2_000, 0, new Uint8Array(400))).toBeLessThan(320);
  });

  it('are accepted again when the members that do not read them are gone', () => {
    const { world, others, send } = scene(2);
    others[0]?.pause();
    send(2_000, 0);
    expect(send(1, 0)).toBe(0);
    world.run(3_000);
    expect(send(2_000, 0)).toBe(2_000);
  });
});

describe('a stream of 500 events a second is not held up', () => {
  it('by one member that has stopped', () => {
    const { others, send } = scene(4);
    others[0]?.pause();
    expect(send(4_000, 2)).toBe(4_000);
  });

  it('by a live member that receives no datagrams from this node', () => {
    const { world, sender, others, send } = scene(4);
    world.link(sender.address, (others[0] as SimNode).address, { ...world.conditions, loss: 1 });
    expect(send(3_000, 2, new Uint8Array(400))).toBe(3_000);
  });

  it('by a network that loses a fifth of its datagrams', () => {
    const { world, send } = scene(6);
    world.conditions.loss = 0.2;
    expect(send(4_000, 2)).toBe(4_000);
  });
});

it('after a burst, events that are too old for the other members are not retransmitted', () => {
  const { world, send, counts } = scene(8);
  expect(send(4_000, 0.2)).toBe(4_000);
  world.run(20_000);
  expect(counts('serf.events')).toEqual(Array(7).fill(4_000));
  expect(counts('drop:event-too-old')).toEqual(Array(7).fill(0));
});

/** A sender that pings the first suitable member of `statuses`. A ping is answered only if the test calls its `ack`. */
function sender(statuses: Readonly<Record<string, string>>, detours = new Map()) {
  const all = new Map(
    Object.entries(statuses).map(([name, status]) => [name, { status, facts: facts(name) }]),
  );
  const pings: { name: string; ack: () => void }[] = [];
  const members = {
    get: (name) => all.get(name),
    pick: (_count, isWanted) => [...all.values()].filter(isWanted),
  };
  const contact = (_now, _to, name, ack) => void pings.push({ name, ack });
  const backpressure = new EventBackpressure(bench({ port: { members, detours, contact } }).context);
  /** Sends events until the backlog is full, and returns the number of new batches. */
  const fill = (): number => {
    const before = pings.length;
    for (let i = 0; i < 10_000 && backpressure.hasCapacity(0); i += 1) backpressure.admit(0, 100);
    return pings.length - before;
  };
  return { all, pings, backpressure, fill };
}

describe('the receipt for a batch', () => {
  it('is requested from other members that are alive and reachable directly, in equal shares', () => {
    const statuses = { me: 'alive', slow: 'suspect', far: 'alive', a: 'alive', b: 'alive' };
    const { pings, fill } = sender(statuses, new Map([['far', {}]]));
    const half = fill() / 2;
    expect(pings.map(({ name }) => name).join('')).toBe('a'.repeat(half) + 'b'.repeat(half));
  });

  it("covers the member's earlier batches, but neither its later ones nor those of another member", () => {
    const { pings, fill } = sender({ a: 'alive', b: 'alive' });
    fill();
    pings.filter(({ name }) => name === 'b')[2]!.ack();
    expect(fill()).toBe(3);
  });

  it('is given up after a while if the member stays alive but never answers', () => {
    const { backpressure, fill } = sender({ a: 'alive' });
    fill();
    expect([1_000, 60_000].map((now) => backpressure.hasCapacity(now))).toEqual([false, true]);
  });

  it('is given up at once if the member has been removed', () => {
    const { all, backpressure, fill } = sender({ a: 'alive' });
    fill();
    all.delete('a');
    expect(backpressure.hasCapacity(0)).toBe(true);
  });
});
