import { describe, expect, it } from 'vitest';
import { FlappingMembers } from '../../../../src/serf/events/flapping.ts';
import { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { formConverged } from '../../../sim/converged.ts';
import { type BenchOptions, bench, facts } from '../../../support/machines/serf-parts.ts';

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

describe('a member with a flapping link', () => {
  it('stays failed in events from its second failure until it is stable, but is listed with its real status', () => {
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

  it('returns at once on an explicit join', () => {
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
    'that stays down after %i returns gets another failed event only if one of the returns was held',
    (returns) => {
      const { world, story, flip, cut } = scene();
      flip(returns);
      cut();
      world.run(90 * SECOND);
      expect(story).toEqual(returns === 2 ? [...HELD, 'failed'] : HELD);
    },
  );
});

describe('every return is reported at once', () => {
  it('for a process that is killed repeatedly', () => {
    const { faulty, story, cycle } = scene();
    cycle(
      3,
      () => faulty.crash(),
      () => faulty.boot(),
    );
    expect(story).toEqual(THRICE);
  });

  it('for a process that is stopped repeatedly', () => {
    const { faulty, story, cycle } = scene();
    cycle(
      3,
      () => faulty.pause(),
      () => faulty.resume(),
    );
    expect(story).toEqual(THRICE);
  });

  it('when many members flap together', () => {
    const { story, flip } = scene(8);
    flip(3, 3);
    expect(story).toEqual(THRICE);
  });

  it('when the local link may be the faulty one', () => {
    const { story, flip } = scene(2);
    flip(3);
    expect(story).toEqual(THRICE);
  });
});

/** The damping rules without a network. The node keeps receiving messages, and no host answers a TCP probe. */
function damping(size = 6, options: BenchOptions = {}) {
  const members = { size, heardAt: 0, get: (name: string) => ({ facts: facts(name) }) };
  const on = bench({ port: { members, probeTcp() {} }, ...options });
  const flapping = new FlappingMembers(on.context, on.pipeline.accept);
  const report = (name: string, types: readonly string[]): void => {
    for (const type of types) flapping.accept(0, { type: `member-${type}`, members: [{ name }] });
  };
  const storyOf = (name: string): string[] =>
    on.events.filter(({ members }) => members[0].name === name).map(({ type }) => type.slice(7));
  return { ...on, members, flapping, report, storyOf };
}

describe('damping', () => {
  it('does not count the first join of a member as a return', () => {
    const { report, storyOf } = damping();
    report('web', ['join', 'failed', 'join']);
    expect(storyOf('web')).toEqual(['join', 'failed', 'join']);
  });

  it('holds no event if it is disabled', () => {
    const { report, storyOf } = damping(6, { steadyMs: 0 });
    report('web', THRICE);
    expect(storyOf('web')).toEqual(THRICE);
  });

  it('tracks no further member after a mass failure, until those failures have expired', () => {
    const { context, report, storyOf, wake } = damping();
    report('early', ['failed']);
    for (let i = 0; i < 5_000; i += 1) report(`other-${i}`, ['failed']);
    report('early', THRICE.slice(1));
    report('late', THRICE);
    expect([storyOf('early'), storyOf('late')]).toEqual([HELD, THRICE]);
    wake(context.config.flapTimeoutMs);
    report('later', THRICE);
    expect(storyOf('later')).toEqual(HELD);
  });

  it('warns once for each return that it holds, and not for a failure or a reported return', () => {
    const { report, log } = damping();
    const warnings = [...THRICE, 'failed'].map((type) => {
      report('web', [type]);
      return log.splice(0).length;
    });
    expect(warnings).toEqual([0, 0, 0, 1, 0, 1, 0]);
  });

  it.each([
    [1, 3, 1],
    [2, 9, 0],
    [2, 10, 2],
    [3, 10, 0],
  ])('if %i of %i members flap, holds the events of %i', (count, size, held) => {
    const { flapping, report, storyOf } = damping(size);
    for (let i = 0; i < count; i += 1) report(`web-${i}`, [...HELD, 'join']);
    expect(flapping.suppressed.size).toBe(held);
    expect(storyOf('web-0')).toEqual(held > 0 ? HELD : [...HELD, 'join']);
  });

  it.each(['leave', 'reap'])('ends with a %s event, and the name starts without a history', (type) => {
    const { report, storyOf } = damping();
    report('web', [...HELD, type, 'join', 'failed', 'join']);
    expect(storyOf('web')).toEqual([...HELD, type, 'join', 'failed', 'join']);
  });

  it('does not count a change of tags as another return', () => {
    const { report, log } = damping();
    report('web', [...HELD, 'join', 'update']);
    expect(log).toHaveLength(1);
  });
});
