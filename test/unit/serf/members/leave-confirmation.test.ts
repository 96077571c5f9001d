import { expect, it } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';

function cluster(size: number) {
  const world = new World(1);
  const leaver = addSerf(world, 'n1', 1);
  const peers = Array.from({ length: size - 1 }, (_, i) => addSerf(world, `n${i + 2}`, i + 2));
  for (const peer of peers) peer.join(leaver);
  world.run(10_000);
  /** Leaves for good, and returns the outcome of the wait for a confirmation. */
  const leave = (): string | undefined => {
    const leaving = leaver.run((now, id) => leaver.serf.leave(now, id, true));
    while (!leaver.outcomes.has(leaving)) world.run(100);
    const confirming = leaver.run((now, id) => leaver.serf.confirmLeave(now, id));
    world.run(6_000);
    return leaver.outcomes.get(confirming)?.type;
  };
  const dropDatagrams = (): void => {
    for (const peer of peers) world.link(leaver.address, peer.address, { loss: 1 });
  };
  return { world, leaver, peers, leave, dropDatagrams };
}

it('needs no TCP if a peer answers the ping', () => {
  const { world, leaver, peers, leave } = cluster(3);
  for (const peer of peers) world.link(leaver.address, peer.address, { streamRefuse: 1 });
  expect(leave()).toBe('done');
});

it.each([2, 20])('reaches all of %i members as a permanent leave if its datagrams are lost', (size) => {
  const { peers, leave, dropDatagrams } = cluster(size);
  dropDatagrams();
  expect(leave()).toBe('done');
  for (const peer of peers) {
    expect(peer.eventTypes('n1')).toEqual(['member-join', 'member-leave']);
    expect(peer.serf.departureOf('n1')).toBe('gone');
  }
});

it('is confirmed although some peers have just crashed', () => {
  const { world, peers, leave, dropDatagrams } = cluster(5);
  dropDatagrams();
  for (const peer of peers.slice(1)) world.kill(peer.address, { powerLoss: true });
  expect(leave()).toBe('done');
  expect(peers[0].member('n1')?.status).toBe('left');
});

it.each([0, 120_000])('times out %i ms after the start of a partition', (ms) => {
  const { world, leaver, leave } = cluster(3);
  world.partition(separate([leaver.address]));
  world.run(ms);
  expect(leave()).toBe('timeout');
});

it("does not count another agent at a peer's address", () => {
  const { world, peers, leave } = cluster(2);
  world.kill(peers[0].address);
  const stranger = addSerf(world, 'stranger', 2);
  expect([leave(), stranger.view()]).toEqual(['timeout', ['stranger:alive']]);
});

it("does not send the leave to another agent at a failed member's address", () => {
  const { world, peers, leave } = cluster(2);
  world.kill(peers[0].address);
  world.run(120_000);
  const stranger = addSerf(world, 'stranger', 2);
  expect([leave(), stranger.serf.departureOf('n1')]).toEqual(['timeout', undefined]);
});

it('is confirmed by a failed member that is reachable again', () => {
  const { world, leaver, peers, leave, dropDatagrams } = cluster(2);
  world.partition(separate([leaver.address]));
  world.run(120_000);
  dropDatagrams();
  world.heal();
  expect([leave(), peers[0].serf.departureOf('n1')]).toEqual(['done', 'gone']);
});

it('needs no confirmation if all other members have left', () => {
  const { world, peers, leave } = cluster(2);
  peers[0].run((now, id) => peers[0].serf.leave(now, id));
  world.run(3_000);
  world.stop(peers[0].address);
  expect(leave()).toBe('done');
});
