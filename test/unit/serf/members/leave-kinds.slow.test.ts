import { describe, expect, it } from 'vitest';
import { MAX_DEPARTURES } from '../../../../src/serf/members/leave-kinds.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf, type SerfOverrides } from '../../../support/machines/serf-node.ts';

type Node = ReturnType<typeof addSerf>;

const peerStore = { initial: [], awaited: [], willReturn: true, isDetached: false, met() {}, save() {} };

function cluster(config: SerfOverrides = { peerStore }) {
  const world = new World(1);
  const lb = addSerf(world, 'lb', 1, config);
  const add = (name: string, host: number): Node => {
    const node = addSerf(world, name, host, config);
    node.join(lb);
    world.run(5_000);
    return node;
  };
  const leave = (node: Node, isPermanent = false): void => {
    node.run((now, id) => node.serf.leave(now, id, isPermanent));
    world.run(3_000);
    kill(node);
  };
  return { world, lb, peer: add('peer', 2), web: add('web', 3), add, leave };
}

const kill = (node: Node) => node.run((now) => node.serf.shutdown(now));
const remove = (node: Node, name: string, prune = false) =>
  node.run((now, id) => node.serf.forceLeave(now, id, name, prune));
const webOn = ({ serf }: Node) => [serf.directory.member('web')?.status, serf.departureOf('web')];

describe('the kind of a leave', () => {
  it.each([
    ['stopped', false, { peerStore }],
    ['gone', true, { peerStore }],
    ['gone', true, {}],
    [undefined, false, {}],
  ])('is %s on peers and on later joiners (permanent: %s, case %#)', (kind, isPermanent, config) => {
    const { world, lb, web, add, leave } = cluster(config);
    leave(web, isPermanent);
    world.run(120_000);
    expect(webOn(lb)).toEqual(['left', kind]);
    expect(webOn(add('late', 4))).toEqual([undefined, kind]);
  });

  it.each([false, true])('changes from stopped to gone with a force-leave (prune: %s)', (prune) => {
    const { world, lb, peer, web, add, leave } = cluster();
    leave(web);
    world.run(120_000);
    remove(peer, 'web', prune);
    world.run(2_000);
    expect(lb.serf.departureOf('web')).toBe('gone');
    world.run(120_000);
    expect(webOn(add('late', 4))).toEqual([undefined, 'gone']);
  });

  it('is known while the member is leaving, and is reset by a refutation', () => {
    const { world, lb, web } = cluster();
    remove(lb, 'web');
    expect(webOn(lb)).toEqual(['leaving', 'gone']);
    world.run(5_000);
    expect(webOn(lb)).toEqual(['alive', undefined]);
    kill(web);
    world.run(120_000);
    expect(webOn(lb)).toEqual(['failed', undefined]);
  });

  it.each([undefined, 'leaving'])('survives a restart (status afterwards: %s)', (status) => {
    const { lb, web, leave } = cluster();
    if (status === 'leaving') remove(lb, 'web');
    else leave(web, true);
    kill(lb);
    lb.run((now) => {
      const resume = lb.serf.resumeState(now).node;
      const lastTimes = { member: Number(lb.serf.stats().get('member_time')) - 1, event: 0, query: 0 };
      expect(webOn(addSerf(new World(2), 'lb', 1, { resume, lastTimes }))).toEqual([status, 'gone']);
    });
  });

  it.each([
    [false, 'left'],
    [true, 'failed'],
  ])('reaches a node that missed the force-leave (prune: %s)', (prune, status) => {
    const { world, lb, web } = cluster();
    kill(web);
    world.run(120_000);
    const other = addSerf(world, 'other', 4, { lastTimes: { member: 20, event: 0, query: 0 } });
    const sameWeb = addSerf(world, 'web', 5);
    sameWeb.join(other);
    world.run(5_000);
    kill(sameWeb);
    world.run(120_000);
    remove(other, 'web', prune);
    other.join(lb);
    world.run(5_000);
    expect(webOn(lb)).toEqual([status, 'gone']);
  });

  it('expires at the tombstone timeout, even on a node that learned of the leave later', () => {
    const { world, lb, web, add, leave } = cluster({ tombstoneTimeoutMs: 300_000 });
    leave(web, true);
    world.run(200_000);
    const late = add('late', 4);
    world.run(130_000);
    expect([lb, late].map(({ serf }) => serf.departureOf('web'))).toEqual([undefined, undefined]);
  });

  it('is forgotten for the oldest leaves when the limit is reached', () => {
    const node = addSerf(new World(1), 'lb', 1);
    for (let i = 0; i <= MAX_DEPARTURES; i += 1) remove(node, `n${i}`, true);
    expect([0, MAX_DEPARTURES].map((i) => node.serf.departureOf(`n${i}`))).toEqual([undefined, 'gone']);
  });
});
