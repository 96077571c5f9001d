import { describe, expect, it } from 'vitest';
import type { PreviousNode } from '../../../../src/serf/config.ts';
import { MAX_SAVED_PEERS } from '../../../../src/serf/join/saved-peers.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';

/** Starts the node `nHOST` with the peers that an earlier run has saved. */
function boot(world: World, host: number, initial: readonly PreviousNode[] = [], isDetached = false) {
  const store = {
    initial,
    awaited: [],
    willReturn: true,
    isDetached,
    peers: initial,
    writes: 0,
    met() {},
    save(peers: readonly PreviousNode[]) {
      store.peers = peers;
      store.isDetached = false;
      store.writes += 1;
    },
  };
  const node = addSerf(world, `n${host}`, host, { peerStore: store });
  const leave = (): void => {
    node.run((now, id) => node.serf.leave(now, id));
    world.run(3_000);
    node.run((now) => node.serf.shutdown(now));
  };
  const alive = (): number => node.serf.members().filter(({ status }) => status === 'alive').length;
  return { node, store, leave, alive, saved: () => store.peers.map(({ name }) => name).sort() };
}

function cluster(size: number) {
  const world = new World(1);
  const seed = boot(world, 1);
  const others = Array.from({ length: size - 1 }, (_, i) => boot(world, i + 2));
  for (const { node } of others) node.join(seed.node);
  world.run(5_000);
  return { world, seed, others, all: [seed, ...others] };
}

const peer = (host: number) => ({ name: `n${host}`, address: { ip: `127.0.0.${host}`, port: 7946 } });

describe('saved peers', () => {
  it('reunite hosts that stopped one after another and boot minutes apart', () => {
    const { all } = cluster(4);
    for (const { leave } of all) leave();
    expect(all[3]?.saved()).toEqual(['n1', 'n2', 'n3']);
    const world = new World(2);
    const booted = [4, 1, 3, 2].map((host) => {
      world.run(300_000);
      return boot(world, host, all[host - 1]?.store.peers);
    });
    world.run(5_000);
    expect(booted.map(({ alive }) => alive())).toEqual([4, 4, 4, 4]);
  });

  it('list a rebooted host as alive, although its leave arrived while they did not know the host', () => {
    const { world, seed: balancer } = cluster(2);
    // The force-leave buffers a leave intent for the unknown host, as late gossip from a peer would.
    balancer.node.run((now, id) => balancer.node.serf.forceLeave(now, id, 'n5', false));
    world.run(20_000);
    boot(world, 5, [peer(1)]);
    world.run(1_000);
    expect(balancer.node.member('n5')?.status).toBe('alive');
    expect(balancer.node.serf.departureOf('n5')).toBeUndefined();
  });

  it('lead to a host that has taken the address of another saved peer', () => {
    const world = new World(1);
    const rebooted = boot(world, 1, [{ ...peer(2), name: 'replaced' }, peer(2)]);
    world.run(20_000);
    boot(world, 2);
    world.run(5_000);
    expect(rebooted.alive()).toBe(2);
  });

  it('are still contacted after the first peer has answered, so that separate clusters merge', () => {
    const world = new World(1);
    const first = boot(world, 1, [peer(2), peer(3)]);
    boot(world, 2);
    world.run(20_000);
    boot(world, 3).node.join(boot(world, 4).node);
    world.run(4_000);
    expect(first.alive()).toBe(4);
  });

  it('exclude a member that leaves permanently or is force-left, but keep a member that a push/pull lists as left', () => {
    const { world, seed, others } = cluster(5);
    const [gone, stopped, forced] = others;
    gone!.store.willReturn = false;
    for (const each of [gone, stopped, forced]) each?.leave();
    world.run(120_000);
    expect(seed.saved()).toEqual(['n3', 'n4', 'n5']);
    seed.node.run((now, id) => seed.node.serf.forceLeave(now, id, 'n4', false));
    world.run(3_000);
    expect([seed.saved(), others[3]?.saved()]).toEqual([
      ['n3', 'n5'],
      ['n1', 'n3'],
    ]);
  });

  it('exclude a stopped member after a force-leave that seems stale because of earlier push/pulls', () => {
    const { world, seed, others } = cluster(4);
    const [sender, peerOfSeed, stopped] = others;
    stopped.leave();
    const isOfSender = ({ ip }) => ip === sender.node.address.ip;
    world.partition((from, to) => isOfSender(from) || isOfSender(to), 'cut');
    for (let count = 0; count < 4; count += 1) {
      seed.node.run((now, id) =>
        seed.node.serf.reach(now, id, [{ address: peerOfSeed.node.address, label: '' }]),
      );
      world.run(50);
    }
    world.heal('cut');
    sender.node.run((now, id) => sender.node.serf.forceLeave(now, id, 'n4', false));
    world.run(3_000);
    expect(seed.saved()).toEqual(['n2', 'n3']);
  });

  it('do not cause a join with a host that has left, or another name at the same address', () => {
    const world = new World(1);
    const left = boot(world, 2, [], true);
    addSerf(world, 'other', 3);
    const stale = boot(world, 1, [peer(2), peer(3)]);
    world.run(120_000);
    expect(stale.alive()).toBe(1);
    stale.node.join(left.node);
    world.run(30_000);
    expect([stale.alive(), left.alive()]).toEqual([2, 2]);
  });

  it('are bounded, are not rewritten by further joins, and are replaced when they leave', () => {
    const { seed, others } = cluster(MAX_SAVED_PEERS + 20);
    expect([seed.saved().length, seed.store.writes]).toEqual([MAX_SAVED_PEERS, MAX_SAVED_PEERS]);
    const [name] = seed.saved();
    others.find(({ node }) => node.serf.localMember().name === name)?.leave();
    expect(seed.saved()).toHaveLength(MAX_SAVED_PEERS);
    expect(seed.saved()).not.toContain(name);
  });
});
