import { describe, expect, it } from 'vitest';
import { World } from '../../../../src/sim/world/world.ts';
import {
  addSerf,
  type SerfNode,
  type SerfOverrides,
  serfCluster,
} from '../../../support/machines/serf-node.ts';

const MINUTE = 60_000;

/** The cluster n1, n2, n3, in which n3 has just been killed. */
function withKilledMember(settings: SerfOverrides = {}) {
  const world = new World(1);
  const [a, b, c] = serfCluster(world, 3, settings) as [SerfNode, SerfNode, SerfNode];
  world.kill(c.address);
  const awaitFailure = () =>
    world.runUntil(() => [a, b].every((node) => node.member('n3')?.status === 'failed'), MINUTE);
  const reach = () => a.run((now, id) => a.serf.reach(now, id, [{ address: c.address, label: 'seed' }]));
  return { world, a, b, awaitFailure, reach };
}

/** Starts another cluster, with one member at the address of n3. */
function otherCluster(world: World): SerfNode[] {
  const [seed, reuser] = [addSerf(world, 'other1', 9), addSerf(world, 'other2', 3)];
  reuser.join(seed);
  world.run(100);
  return [seed, reuser];
}

function expectApart(ours: readonly SerfNode[], theirs: readonly SerfNode[]): void {
  for (const node of ours) expect(node.view().filter((member) => member.startsWith('other'))).toEqual([]);
  for (const node of theirs)
    expect([node.view(), node.userEvents()]).toEqual([['other1:alive', 'other2:alive'], []]);
}

describe('two clusters stay apart when one reuses an address of the other', () => {
  it.each([
    ['listed as failed', {}],
    ['reaped', { reconnectTimeoutMs: 1_000 }],
  ])('while the member is %s', (_state, settings) => {
    const { world, a, b, awaitFailure } = withKilledMember(settings);
    awaitFailure();
    const others = otherCluster(world);
    world.run(10 * MINUTE);
    expect(a.serf.counters.get('drop:address-reused')).toBeGreaterThan(0);
    expectApart([a, b], others);
  });

  it('while gossip still goes to the dead member', () => {
    const { world, a, b, awaitFailure } = withKilledMember();
    awaitFailure();
    const others = otherCluster(world);
    a.run((now, id) => a.serf.setTags(now, id, new Map([['role', 'web']])));
    a.run((now) => a.serf.userEvent(now, 'deploy', null, false));
    world.run(MINUTE);
    expectApart([a, b], others);
  });

  it('when a periodic push/pull comes before the failure is detected', () => {
    const swim = { probeIntervalMs: 0, pushPullIntervalMs: 1_000 };
    const { world, a, b } = withKilledMember({ swim });
    const others = otherCluster(world);
    world.run(MINUTE);
    expect(a.texts()).toContainEqual(expect.stringMatching(/^Push\/Pull with n3 failed: .* is not 'n3'/));
    expectApart([a, b], others);
  });

  it('when an agent rejoins from its snapshot', () => {
    const world = new World(1);
    const others = otherCluster(world);
    const alive = [{ name: 'n3', address: { ip: '127.0.0.3', port: 7946 } }];
    const restarted = addSerf(world, 'n1', 1, { previousNodes: { alive, failed: [] } });
    world.run(5 * MINUTE);
    expect(restarted.texts()).toContain('Failed to re-join any previously known node');
    expectApart([restarted], others);
  });

  it('when the address is a configured seed', () => {
    const { world, a, b, awaitFailure, reach } = withKilledMember();
    awaitFailure();
    const others = otherCluster(world);
    reach();
    world.run(MINUTE);
    expect(a.texts()).toContainEqual(expect.stringMatching(/^Not joining: .* belongs to another cluster/));
    expectApart([a, b], others);
  });
});

describe('a configured seed that was replaced under a new name', () => {
  it('is joined if it is alone', () => {
    const { world, a, awaitFailure, reach } = withKilledMember();
    awaitFailure();
    addSerf(world, 'new', 3);
    reach();
    world.run(1_000);
    expect(a.view()).toEqual(['n1:alive', 'n2:alive', 'new:alive']);
  });
});

describe('a failed member whose address passes to a new member', () => {
  it.each(['before', 'after'])('is removed if the new member joins %s the failure is detected', (order) => {
    const { world, a, b, awaitFailure } = withKilledMember();
    if (order === 'after') awaitFailure();
    addSerf(world, 'new', 3).join(a);
    world.run(MINUTE);
    for (const node of [a, b]) expect(node.view()).toEqual(['n1:alive', 'n2:alive', 'new:alive']);
  });
});
