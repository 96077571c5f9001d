import { describe, expect, it } from 'vitest';
import type { LamportTime } from '../../../../src/base/lamport-time.ts';
import { leaveCodec, userEventCodec } from '../../../../src/serf/messages.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { frameUser } from '../../../../src/swim/broadcasts/packer.ts';
import { addSerf, type SerfNode, serfCluster } from '../../../support/machines/serf-node.ts';

const STRANGER = { ip: '127.0.0.99', port: 7946 };

/** Where agents of Serf's are that believed such a time. */
const FAR: readonly LamportTime[] = [2 ** 40, Number.MAX_SAFE_INTEGER, 2n ** 53n + 1n, 2n ** 63n - 9n];

const at = (time: LamportTime) => ({ lastTimes: { member: time, event: time, query: time } });
const send = (node: SerfNode, name: string): unknown =>
  node.run((now) => node.serf.userEvent(now, name, null, false));
const clock = (node: SerfNode, which = 'event_time'): bigint => BigInt(node.serf.stats().get(which) ?? 0);

/** Every node sends the same event three times and asks all others; all is heard by all. */
function expectAllHeard(world: World, nodes: readonly SerfNode[]): void {
  const before = nodes.map((node) => node.userEvents().length);
  const asked = nodes.map((node) => {
    for (let i = 0; i < 3; i += 1) send(node, `of ${node.name}`);
    const query = node.ask({ name: 'load', requestAck: true, timeoutMs: 4_000 });
    world.run(5_000);
    return node.answers.get(query)?.filter((answer) => answer?.type === 'ack').length;
  });
  expect(asked).toEqual(nodes.map(() => nodes.length));
  expect(nodes.map((node, i) => node.userEvents().length - (before[i] ?? 0))).toEqual(
    nodes.map(() => 3 * nodes.length),
  );
}

describe('a single message with an out-of-range Lamport time', () => {
  it('does not suppress later messages, even when its sender appears to be a member', () => {
    const world = new World(1);
    const nodes = serfCluster(world, 3);
    const [first, second] = nodes as [SerfNode, SerfNode];
    for (const from of [STRANGER, second.address]) {
      const event = { ltime: Number.MAX_SAFE_INTEGER, name: 'far', payload: null, coalesce: false };
      first.run((now) => first.serf.datagram(now, from, frameUser(userEventCodec.encode(event))));
      world.run(2_000);
    }
    expectAllHeard(world, nodes);
    for (const node of nodes) expect(clock(node)).toBeLessThan(100n);
  });

  it('is ignored when it claims that a member has left', () => {
    const world = new World(2);
    const nodes = serfCluster(world, 2);
    const leave = leaveCodec.encode({ ltime: Number.MAX_SAFE_INTEGER, node: 'n2', prune: false });
    nodes[0]!.run((now) => nodes[0]!.serf.datagram(now, STRANGER, frameUser(leave)));
    expect(nodes[0]!.view()).toEqual(['n1:alive', 'n2:alive']);
  });
});

describe('a member whose clocks are far ahead', () => {
  it.each(FAR)('at %s has its time adopted by a running cluster that it joins', (time) => {
    const world = new World(3);
    const nodes = serfCluster(world, 4);
    const far = addSerf(world, 'far', 9, at(time));
    far.join(nodes[1]!);
    world.run(2_000);
    expectAllHeard(world, [far, ...nodes]);
  });

  it.each(FAR)('at %s has its time adopted by a node that joins it, and by one that joins later', (time) => {
    const world = new World(4);
    const far = addSerf(world, 'far', 9, at(time));
    const nodes = [far];
    for (const host of [1, 2]) {
      const node = addSerf(world, `n${host}`, host);
      node.join(far, true);
      world.run(1_000);
      nodes.push(node);
    }
    expectAllHeard(world, nodes);
  });

  it('still acknowledges queries after more of them than the query buffer holds', () => {
    const world = new World(6);
    const far = addSerf(world, 'far', 9, at(Number.MAX_SAFE_INTEGER));
    const near = addSerf(world, 'near', 1);
    near.join(far, true);
    world.run(1_000);
    const ask = () => near.ask({ name: 'load', requestAck: true, timeoutMs: 20 });
    for (let i = 0; i < 1_100; i += 1) {
      ask();
      world.run(20);
    }
    const last = near.ask({ name: 'load', requestAck: true, timeoutMs: 2_000 });
    world.run(3_000);
    expect(near.answers.get(last)?.filter((answer) => answer?.type === 'ack')).toHaveLength(2);
  });

  it('does not have its time adopted when it is near overflow, and the other members keep working', () => {
    const world = new World(5);
    const nodes = serfCluster(world, 3);
    addSerf(world, 'end', 9, at(2n ** 64n - 9n)).join(nodes[0]!);
    world.run(2_000);
    for (const node of nodes) expect(clock(node)).toBeLessThan(100n);
    const before = nodes.map((node) => node.userEvents().length);
    for (const node of nodes) send(node, `still here: ${node.name}`);
    world.run(3_000);
    expect(nodes.map((node, i) => node.userEvents().length - before[i]!)).toEqual([3, 3, 3]);
  });
});
