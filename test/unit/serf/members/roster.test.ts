import { describe, expect, it } from 'vitest';
import { type RosterJson, readRoster, rosterJson } from '../../../../src/agent/peer-file.ts';
import { EPHEMERAL_TAG } from '../../../../src/events/ephemeral.ts';
import type { PeerStore, PreviousNode } from '../../../../src/serf/config.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';

type Node = ReturnType<typeof addSerf>;

const expected = ({ serf }: Node) => serf.expectedBack().map(({ name, status }) => `${name} ${status}`);

function cluster(webTags: Record<string, string> = {}) {
  const world = new World(1);
  const peers = new Map<string, readonly PreviousNode[]>();
  const rosters = new Map<string, RosterJson>();
  const boot = (name: string, host: number, seed?: Node): Node => {
    const saved = seed === undefined ? rosters.get(name) : undefined;
    const peerStore: PeerStore = {
      initial: (saved && peers.get(name)) ?? [],
      roster: saved && readRoster(saved, world.now),
      awaited: [],
      willReturn: true,
      isDetached: false,
      met() {},
      save: (list) => void peers.set(name, list),
      saveRoster: (roster) => void rosters.set(name, rosterJson(roster, world.now)),
    };
    const timeouts = { reconnectTimeoutMs: 300_000, tombstoneTimeoutMs: 200_000 };
    const node = addSerf(world, name, host, {
      peerStore,
      ...timeouts,
      ...(name === 'web' && { tags: webTags }),
    });
    if (seed !== undefined) node.join(seed);
    world.run(5_000);
    return node;
  };
  const kill = (node: Node) => world.kill(node.address);
  const stop = (node: Node, isDrained = false): void => {
    node.run((now, id) => node.serf.leave(now, id, isDrained));
    world.run(3_000);
    kill(node);
  };
  const lb = boot('lb', 1);
  return { world, kill, boot, stop, lb, db: boot('db', 2, lb), web: boot('web', 3, lb) };
}

describe('the members that are expected back', () => {
  it.each([false, true])(
    'include a stopped member until the tombstone timeout (drained: %s)',
    (isDrained) => {
      const { world, boot, stop, lb, db, web } = cluster();
      stop(db);
      stop(web, isDrained);
      expect(expected(lb)).toEqual(['db left', 'web left']);
      stop(lb);
      const nodes = [boot('lb', 1), boot('db', 2)];
      expect(nodes.map(expected)).toEqual([['web left'], ['web left']]);
      world.run(220_000);
      expect(nodes.map(expected)).toEqual([[], []]);
    },
  );

  it('include a member that stays down after a power cut until the reconnect timeout, despite restarts', () => {
    const { world, boot, kill, lb, db, web } = cluster();
    for (const node of [lb, db, web]) kill(node);
    const first = boot('lb', 1);
    world.run(250_000);
    kill(first);
    const second = boot('lb', 1);
    expect(expected(second)).toEqual(['db failed', 'web failed']);
    world.run(70_000);
    expect(expected(second)).toEqual([]);
  });

  it.each(['force-leave', 'replacement'])('exclude a listed or remembered member after a %s', (cause) => {
    const { world, boot, kill, stop, lb, db, web } = cluster();
    stop(web, true);
    stop(db);
    const restarted = boot('db', 2);
    if (cause === 'replacement') boot('new', 3, lb);
    else lb.run((now, id) => lb.serf.forceLeave(now, id, 'web', false));
    world.run(2_000);
    expect([lb, restarted].map(expected)).toEqual([[], []]);
    kill(lb);
    kill(restarted);
    expect(expected(boot('lb', 1)).join()).not.toContain('web');
  });

  it('exclude an ephemeral host', () => {
    const { boot, kill, stop, lb, web } = cluster({ [EPHEMERAL_TAG]: '1' });
    stop(web);
    expect(expected(lb)).toEqual([]);
    kill(lb);
    expect(expected(boot('lb', 1))).toEqual([]);
  });
});

describe('a saved peer without an encryption key', () => {
  it.each(['other', 'db'])('is not joined after it has moved to the cluster of %s', (name) => {
    const { world, boot, kill, lb, db, web } = cluster();
    for (const node of [lb, db, web]) kill(node);
    const other = addSerf(world, name, 4, {});
    boot('web', 3, other);
    boot('lb', 1);
    world.run(90_000);
    expect(other.serf.members().map((member) => member.name)).toEqual([name, 'web']);
  });

  it('is joined if it lists this node as left among new members', () => {
    const { world, boot, stop, lb, db, web } = cluster();
    stop(db);
    stop(lb);
    boot('new', 4, web);
    world.run(120_000);
    expect(boot('lb', 1).serf.directory.member('new')?.status).toBe('alive');
  });
});
