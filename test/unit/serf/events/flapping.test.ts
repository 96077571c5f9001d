import { describe, expect, it } from 'vitest';
import { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { formConverged } from '../../../sim/converged.ts';

const SECOND = 1_000;

/** A cluster, and what the events of its last member say of the first one. */
function scene(members = 6) {
  const cluster = new SimCluster({ seed: 1 });
  const { world } = cluster;
  const nodes = formConverged(cluster, members);
  const [faulty, watcher] = [nodes[0], nodes.at(-1)] as [SimNode, SimNode];
  const story: string[] = [];
  cluster.watch({
    published(node, event) {
      const member = node === watcher && 'members' in event ? event.members[0] : undefined;
      if (member?.name === faulty.name) story.push([event.type.slice(7), ...member.tags.values()].join(' '));
    },
  });
  world.run(10 * SECOND);
  const cycle = (times: number, down: () => void, up: () => void): void => {
    for (let i = 0; i < times; i += 1) {
      down();
      world.run(20 * SECOND);
      up();
      world.run(20 * SECOND);
    }
  };
  const cut = (count = 1): void =>
    world.partition(separate(nodes.slice(0, count).map(({ address }) => address)));
  const flip = (times: number, count = 1): void =>
    cycle(
      times,
      () => cut(count),
      () => world.heal(),
    );
  return { cluster, world, faulty, watcher, story, cycle, cut, flip };
}

const HELD = ['failed', 'join', 'failed'];
const THRICE = ['failed', 'join', 'failed', 'join', 'failed', 'join'];

describe('a member whose link comes and goes', () => {
  it('stays failed in events from its second failure until it is steady, and is listed as it is', () => {
    const { world, faulty, watcher, story, flip } = scene();
    flip(6);
    expect(story).toEqual(HELD);
    expect(watcher.alive()).toContain(faulty.name);
    expect([...watcher.serf.peerHealth().flapping]).toEqual([faulty.name]);
    world.run(45 * SECOND);
    expect(story).toEqual([...HELD, 'join']);
    expect(watcher.serf.peerHealth().flapping.size).toBe(0);
  });

  it('comes back with the tags that it has by then', () => {
    const { world, faulty, story, flip } = scene();
    flip(2);
    faulty.setTags({ role: 'new' });
    world.run(45 * SECOND);
    expect(story).toEqual([...HELD, 'join new']);
  });

  it('is back at once when it is told to join', () => {
    const { world, faulty, watcher, story, flip } = scene();
    flip(2);
    faulty.join([watcher]);
    world.run(SECOND);
    expect(story).toEqual([...HELD, 'join']);
  });

  it('may leave meanwhile, and does not come back then', () => {
    const { world, faulty, story, flip } = scene();
    flip(2);
    faulty.leave();
    world.run(90 * SECOND);
    expect(story).toEqual([...HELD, 'leave']);
  });

  it.each([1, 2])(
    'and stays away after %i returns fails once more only if one of them was held',
    (returns) => {
      const { world, story, flip, cut } = scene();
      flip(returns);
      cut();
      world.run(90 * SECOND);
      expect(story).toEqual(returns === 2 ? [...HELD, 'failed'] : HELD);
    },
  );
});

describe('every return is told at once', () => {
  it('of a process that is killed again and again', () => {
    const { faulty, story, cycle } = scene();
    cycle(
      3,
      () => faulty.crash(),
      () => faulty.boot(),
    );
    expect(story).toEqual(THRICE);
  });

  it('of one that is stopped again and again', () => {
    const { faulty, story, cycle } = scene();
    cycle(
      3,
      () => faulty.pause(),
      () => faulty.resume(),
    );
    expect(story).toEqual(THRICE);
  });

  it('where many come and go together', () => {
    const { story, flip } = scene(8);
    flip(3, 3);
    expect(story).toEqual(THRICE);
  });

  it('where the link may as well be our own', () => {
    const { story, flip } = scene(2);
    flip(3);
    expect(story).toEqual(THRICE);
  });
});
