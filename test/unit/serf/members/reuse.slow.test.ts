import { describe, expect, it } from 'vitest';
import { mappedBytes } from '../../../../src/runtime/network/interfaces.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf, type SerfNode, serfCluster } from '../../../support/machines/serf-node.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const RECLAIM_MS = 5 * SECOND;

const placeOf = (node: SerfNode, name: string): string | undefined => node.member(name)?.addr.join('.');

/** A cluster of three nodes, in which the failure of n3 has just been detected. */
function withFailure(reclaimMs: number, more: { readonly pushPullIntervalMs?: number } = {}) {
  const world = new World(11);
  const swim = { deadNodeReclaimTimeMs: reclaimMs, gossipToTheDeadTimeMs: 10 * MINUTE, ...more };
  const nodes = serfCluster(world, 3, { swim });
  const [a, b, c] = nodes as [SerfNode, SerfNode, SerfNode];
  world.kill(c.address);
  world.runUntil(() => [a, b].every((node) => node.member('n3')?.status === 'failed'), MINUTE);
  const moved = (): SerfNode => {
    const node = addSerf(world, 'n3', 9, { swim });
    node.join(a);
    return node;
  };
  return { world, a, b, moved };
}

describe('an old name at a new address', () => {
  it('is accepted everywhere once the old member has been dead for the reclaim time', () => {
    const { world, a, b, moved } = withFailure(RECLAIM_MS);
    world.run(RECLAIM_MS + SECOND);
    moved();
    world.run(2 * SECOND);
    for (const node of [a, b]) {
      expect(node.member('n3')?.status).toBe('alive');
      expect(placeOf(node, 'n3')).toMatch(/127\.0\.0\.9$/);
      expect(node.eventTypes('n3')).toEqual(['member-join', 'member-failed', 'member-join']);
    }
  });

  it('is a conflict before the reclaim time, and the old member keeps the name', () => {
    const { world, a, moved } = withFailure(MINUTE);
    moved();
    world.run(2 * SECOND);
    expect(a.member('n3')?.status).toBe('failed');
    expect(placeOf(a, 'n3')).toMatch(/127\.0\.0\.3$/);
    expect(a.texts().some((text) => text.startsWith('Conflicting address for n3.'))).toBe(true);
  });

  it('is accepted as soon as the reclaim time has passed, by all members that saw the claim earlier', () => {
    const { world, a, b, moved } = withFailure(RECLAIM_MS, { pushPullIntervalMs: 10 * MINUTE });
    moved();
    world.run(RECLAIM_MS - SECOND);
    expect([a, b].map((node) => node.member('n3')?.status)).toEqual(['failed', 'failed']);
    world.run(15 * SECOND);
    for (const node of [a, b]) {
      expect(node.member('n3')?.status).toBe('alive');
      expect(placeOf(node, 'n3')).toMatch(/127\.0\.0\.9$/);
      expect(node.eventTypes('n3')).toEqual(['member-join', 'member-failed', 'member-join']);
    }
  });

  it('is accepted after the same delay when it is the IPv4-mapped form of the old address', () => {
    const { world, a, b } = withFailure(RECLAIM_MS, { pushPullIntervalMs: 10 * MINUTE });
    const addr = mappedBytes(Uint8Array.of(127, 0, 0, 3));
    addSerf(world, 'n3', 3, { swim: { addr, pushPullIntervalMs: 10 * MINUTE } }).join(a);
    world.run(2 * SECOND);
    expect(a.member('n3')?.status).toBe('failed');
    world.run(RECLAIM_MS + 3 * SECOND);
    for (const node of [a, b]) expect(node.member('n3')).toMatchObject({ status: 'alive', addr });
  });

  it('is not accepted when the claimant has died meanwhile', () => {
    const { world, a, b, moved } = withFailure(RECLAIM_MS, { pushPullIntervalMs: 10 * MINUTE });
    world.kill(moved().address);
    world.run(MINUTE);
    for (const node of [a, b]) expect(node.eventTypes('n3')).toEqual(['member-join', 'member-failed']);
  });

  it('is accepted at once after a leave', () => {
    const world = new World(12);
    const [a, b] = serfCluster(world, 2) as [SerfNode, SerfNode];
    b.run((now, operation) => b.serf.leave(now, operation));
    world.run(10 * SECOND);
    world.kill(b.address);
    const again = addSerf(world, 'n2', 9);
    again.join(a);
    world.run(2 * SECOND);
    expect(a.member('n2')?.status).toBe('alive');
    expect(placeOf(a, 'n2')).toMatch(/127\.0\.0\.9$/);
  });
});

describe('a pruned member', () => {
  /** n4 was paused and disconnected while n3 failed and was pruned, so it still lists n3 as alive. */
  function withSleeper() {
    const world = new World(13);
    const nodes = serfCluster(world, 4);
    const [a, b, c, sleeper] = nodes as [SerfNode, SerfNode, SerfNode, SerfNode];
    world.partition((from, to) => from.ip === sleeper.address.ip || to.ip === sleeper.address.ip);
    world.pause(sleeper.address);
    world.kill(c.address);
    world.run(10 * MINUTE);
    world.heal();
    a.run((now, operation) => a.serf.forceLeave(now, operation, 'n3', true));
    world.run(5 * SECOND);
    for (const node of [a, b]) expect(node.member('n3')).toBeUndefined();
    expect(sleeper.member('n3')?.status).toBe('alive');
    return { world, a, b, sleeper };
  }

  it('is not revived by a paused peer that still considers it alive', () => {
    const { world, a, b, sleeper } = withSleeper();
    const told = [a, b].map((node) => node.eventTypes('n3').length);
    world.resume(sleeper.address);
    sleeper.join(a);
    world.run(5 * MINUTE);
    expect([a, b].map((node) => node.eventTypes('n3').length)).toEqual(told);
    expect(a.view()).toEqual(['n1:alive', 'n2:alive', 'n4:alive']);
    expect(sleeper.member('n3')?.status).not.toBe('alive');
  });

  it.each([
    ['its old address', 3],
    ['another address', 9],
  ])('rejoins when it restarts, at %s', (_where, host) => {
    const { world, a, b } = withSleeper();
    const again = addSerf(world, 'n3', host);
    again.join(a);
    world.run(5 * SECOND);
    for (const node of [a, b]) expect(node.member('n3')?.status).toBe('alive');
  });
});
