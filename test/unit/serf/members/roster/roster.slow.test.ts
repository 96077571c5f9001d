import { describe, expect, it } from 'vitest';
import { type RosterJson, readRoster, rosterJson } from '../../../../../src/agent/state/saved-peers.ts';
import { EPHEMERAL_TAG } from '../../../../../src/events/ephemeral.ts';
import type { PeerStore, PreviousNode } from '../../../../../src/serf/config.ts';
import type { Roster } from '../../../../../src/serf/members/roster/roster.ts';
import type { PushPullState } from '../../../../../src/serf/messages.ts';
import { World } from '../../../../../src/sim/world/world.ts';
import { addSerf } from '../../../../support/machines/serf-node.ts';

type Node = ReturnType<typeof addSerf>;

const expected = ({ serf }: Node) => serf.expectedBack().map(({ name, status }) => `${name} ${status}`);

function cluster(webTags: Record<string, string> = {}) {
  const world = new World(1);
  const peers = new Map<string, readonly PreviousNode[]>();
  const rosters = new Map<string, RosterJson>();
  const boot = (name: string, host: number, seed?: Node, runMs = 5_000): Node => {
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
    world.run(runMs);
    return node;
  };
  const kill = (node: Node) => world.kill(node.address);
  const stop = (node: Node, isDrained = false): void => {
    node.run((now, id) => node.serf.leave(now, id, isDrained));
    world.run(3_000);
    kill(node);
  };
  const lb = boot('lb', 1);
  return { world, rosters, kill, boot, stop, lb, db: boot('db', 2, lb), web: boot('web', 3, lb) };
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

  it('exclude every remembered member whose address a new member has taken', () => {
    const { boot, kill, lb, db, web } = cluster();
    kill(db);
    kill(web);
    kill(boot('second', 3, lb, 500));
    kill(lb);
    const restarted = boot('lb', 1);
    expect(expected(restarted)).toEqual(['db failed', 'second failed', 'web failed']);
    boot('third', 3, restarted);
    expect(expected(restarted)).toEqual(['db failed']);
  });

  it('exclude an ephemeral host', () => {
    const { boot, kill, stop, lb, web } = cluster({ [EPHEMERAL_TAG]: '1' });
    stop(web);
    expect(expected(lb)).toEqual([]);
    kill(lb);
    expect(expected(boot('lb', 1))).toEqual([]);
  });
});

describe('the evidence about a member that has been absent since the start', () => {
  const evidence = ({ serf }: Node) => serf.roster.evidenceOf('web');

  it.each([false, true])('is confirmed by a peer that kept running (has left: %s)', (hasLeft) => {
    const { world, boot, kill, stop, db, web } = cluster();
    kill(db);
    (hasLeft ? stop : kill)(web);
    world.run(60_000);
    expect(evidence(boot('db', 2))).toEqual({ hasLeft, isConfirmed: true, isExpected: true });
  });

  it('is unconfirmed after a blackout, until a force-leave', () => {
    const { world, boot, kill, lb, db, web } = cluster();
    for (const node of [lb, db, web]) kill(node);
    const [first, second] = [boot('lb', 1), boot('db', 2)];
    expect(second.serf.roster.isSynced).toBe(true);
    for (const node of [first, second])
      expect(evidence(node)).toEqual({ hasLeft: false, isConfirmed: false, isExpected: true });
    first.run((now, id) => first.serf.forceLeave(now, id, 'web', false));
    world.run(2_000);
    for (const node of [first, second])
      expect(evidence(node)).toEqual({ hasLeft: true, isConfirmed: true, isExpected: false });
  });

  it.each([
    ['failed', { isConfirmed: true, hasLeft: false }],
    ['left', { isConfirmed: true, hasLeft: true }],
    ['suspect', { isConfirmed: false, hasLeft: false }],
    ['unknown', { isConfirmed: false, hasLeft: false }],
  ])('follows the state of a Serf peer, for which the member is %s', (status, result) => {
    const { world, boot, kill, lb, db, web } = cluster();
    for (const node of [lb, db, web]) kill(node);
    boot('lb', 1);
    const node = boot('db', 2);
    const state: Partial<PushPullState> = {
      statusLTimes: new Map(status === 'unknown' ? [] : [['web', 1]]),
      leftMembers: status === 'left' ? ['web'] : [],
    };
    (node.serf.roster as Roster).merge(
      world.now,
      state as PushPullState,
      status === 'suspect' ? ['web'] : [],
    );
    expect(evidence(node)).toMatchObject(result);
  });
});

describe("a peer's roster", () => {
  const remove = (on: Node, name: string) => on.run((now, id) => on.serf.forceLeave(now, id, name, false));

  it('gives a new host the members that are expected back, without listing them or restarting their timeouts', () => {
    const { world, boot, kill, stop, lb, db, web } = cluster({ role: 'web' });
    stop(db);
    kill(web);
    world.run(150_000);
    const late = boot('late', 5, boot('new', 4, lb));
    expect(expected(late)).toEqual(['db left', 'web failed']);
    expect(late.serf.expectedBack()[1]?.tags.get('role')).toBe('web');
    expect(late.serf.members().map(({ name }) => name)).toEqual(['late', 'lb', 'new']);
    world.run(70_000);
    expect(expected(late)).toEqual(['web failed']);
    world.run(110_000);
    expect([lb, late].map(expected)).toEqual([[], []]);
  });

  it('gives a returning host the time of a failure', () => {
    const { world, boot, kill, stop, db, web } = cluster();
    stop(db);
    kill(web);
    world.run(250_000);
    const returned = boot('db', 2);
    expect(expected(returned)).toEqual(['web failed']);
    world.run(90_000);
    expect(expected(returned)).toEqual([]);
  });

  it.each(['old', 'new', 'rebooted'])('does not restore a removed member on a peer that is %s', (kind) => {
    const { world, boot, kill, stop, lb, db, web } = cluster();
    stop(db);
    stop(web);
    remove(lb, 'web');
    world.run(250_000);
    let peer = kind === 'new' ? boot('new', 4, lb) : lb;
    if (kind !== 'old') kill(lb);
    if (kind === 'rebooted') peer = boot('lb', 1);
    const returned = boot('db', 2);
    returned.join(peer);
    world.run(60_000);
    expect(expected(peer)).not.toContain('web failed');
    expect(expected(returned).includes('web failed')).toBe(kind === 'rebooted');
  });

  it('does not overrule a saved roster if the peer started during the absence', () => {
    const { world, boot, kill, lb, db, web } = cluster();
    for (const node of [lb, db, web]) kill(node);
    world.run(250_000);
    const peer = boot('late', 5, boot('new', 4));
    const returned = boot('lb', 1);
    returned.join(peer);
    world.run(5_000);
    for (const node of [returned, peer]) expect(expected(node)).toEqual(['db failed', 'web failed']);
  });

  it.each(['stop', 'removal'])('overrules a saved %s if the member has joined and failed since', (kind) => {
    const { world, boot, kill, stop, lb, db, web } = cluster();
    stop(web);
    if (kind === 'removal') remove(lb, 'web');
    world.run(5_000);
    stop(db);
    kill(boot('web', 3, lb));
    world.run(40_000);
    const nodes = [lb, boot('new', 4, lb), boot('db', 2)];
    world.run(60_000);
    for (const node of nodes) expect(expected(node)).toEqual(['web failed']);
  });
});

describe('the saved roster', () => {
  it('collects tag changes, and includes them after a delay or a shutdown', () => {
    const { world, rosters, lb, db, web } = cluster();
    for (let host = 4; host <= 20; host += 1) addSerf(world, `n${host}`, host, {}).join(lb);
    world.run(40_000);
    const hasTag = (name: string) =>
      rosters.get(name)?.members.some(({ meta }) => atob(meta).includes('load'));
    web.run((now, id) => web.serf.setTags(now, id, new Map([['load', '1']])));
    world.run(2_000);
    db.serf.shutdown(world.now);
    expect([hasTag('lb'), hasTag('db')]).toEqual([false, true]);
    world.run(3_000);
    expect(hasTag('lb')).toBe(true);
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

it.each([
  ['is discarded in another cluster after a key change', true, true, []],
  ['is kept in another cluster with the same key', false, true, ['db failed', 'lb failed']],
  ['is kept in the same cluster after a key change', true, false, ['db failed']],
])('the roster %s', (_title, isRekeyed, isMoved, absent) => {
  const { world, rosters, boot, kill, lb, db, web } = cluster();
  for (const node of [lb, db, web]) kill(node);
  rosters.set('web', { ...(rosters.get('web') as RosterJson), isRekeyed });
  rosters.delete('lb');
  kill(boot('web', 3));
  const peer = isMoved ? boot('other', 4) : boot('lb', 1);
  const back = boot('web', 3);
  back.join(peer);
  world.run(90_000);
  expect([back, peer].map(expected)).toEqual([absent, absent]);
});
