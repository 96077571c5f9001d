import { expect, it } from 'vitest';
import { World } from '../../../../src/sim/world/world.ts';
import { Keyring } from '../../../../src/wire/keyring.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';

/** Stops `first` gracefully. `restore` starts it again without any state, and returns its number of members a minute later. */
function stopFirst({ hasKey = true, willReturn = true } = {}) {
  const world = new World(1);
  const start = (name: string, host: number) =>
    addSerf(world, name, host, {
      peerStore: { initial: [], awaited: [], willReturn, isDetached: false, met() {}, save() {} },
      swim: hasKey ? { keyring: new Keyring([], new Uint8Array(32)) } : {},
    });
  const first = start('first', 1);
  const peer = start('peer', 2);
  peer.join(first);
  world.run(5_000);
  first.run((now, id) => first.serf.leave(now, id));
  world.run(3_000);
  world.stop(first.address);
  world.run(600_000);
  const restore = (name = 'first'): number => {
    const restored = start(name, 1);
    world.run(60_000);
    return restored.view().length;
  };
  return { peer, restore };
}

it('finds a stopped member that returns without its state', () => {
  expect(stopFirst().restore()).toBe(2);
});

it('does not join another host at the address of a stopped member', () => {
  expect(stopFirst().restore('other')).toBe(1);
});

it.each([
  ['without a key', { hasKey: false }],
  ['after a leave for good', { willReturn: false }],
])('does not contact the member %s', (_when, options) => {
  expect(stopFirst(options).restore()).toBe(1);
});

it('stops contacting the member after a force-leave', () => {
  const { peer, restore } = stopFirst();
  peer.run((now, id) => peer.serf.forceLeave(now, id, 'first', false));
  expect(restore()).toBe(1);
});
