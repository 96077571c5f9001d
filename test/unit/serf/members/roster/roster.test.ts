import { describe, expect, it, vi } from 'vitest';
import { CLOCK_REACH } from '../../../../../src/serf/clocks/lamport.ts';
import type { ResumeState } from '../../../../../src/serf/config.ts';
import { facts } from '../../../../support/machines/serf-parts.ts';
import { member } from '../../../../support/member.ts';
import {
  CLOCK,
  DRAIN,
  departure,
  EPHEMERAL_WEB,
  PEER_STORE,
  RECONNECT_MS,
  REMOVAL,
  restartedNode,
  STOP,
  type SteppedNode,
  savedRoster,
  steppedNode,
  TOMBSTONE_MS,
  WEB,
} from '../stepped-node.ts';

type Step = (node: SteppedNode) => unknown;

const DB = facts('db', 2);
const SUCCESSOR = facts('new', 3);
const REMOVED = { hasLeft: true, isConfirmed: true, isExpected: false };
const UNKNOWN = { hasLeft: false, isConfirmed: false, isExpected: false };

describe('a listed member', () => {
  it.each<[string, string[], Step]>([
    ['a failure', ['web failed'], (node) => node.fail()],
    ['a stop', ['web left'], (node) => node.leave(STOP)],
    ['a drain', ['web left'], (node) => node.leave(DRAIN)],
    ['a removal', [], (node) => node.leave(REMOVAL)],
    ['a leave of unknown kind', [], (node) => node.leave({})],
    ['a failure as an ephemeral host', [], (node) => node.fail(EPHEMERAL_WEB)],
  ])('after %s, is expected back as %j', (_, expected, step) => {
    const node = steppedNode();
    step(node);
    expect(node.expected()).toEqual(expected);
  });

  it('is not expected back if it has failed and a peer has recorded its removal', () => {
    const node = steppedNode();
    node.fail();
    node.departures.merge(0, [departure(REMOVAL)]);
    expect(node.expected()).toEqual([]);
  });

  it('counts as removed, even after the tombstone timeout, if it stopped and its address was reused', () => {
    const node = steppedNode();
    node.table.add(WEB, 'alive');
    node.intent(STOP);
    node.statuses.gone(0, 'web');
    node.roster.review(0);
    node.statuses.joined(0, SUCCESSOR);
    expect(node.expected()).toEqual([]);
    node.departures.expire(1, 0);
    expect(node.roster.evidenceOf('web')).toEqual(REMOVED);
  });

  it('stays expected back if an address that it used earlier is reused', () => {
    const node = steppedNode();
    node.leave(STOP);
    node.leave({ ...STOP, ltime: 12 }, facts('web', 4));
    node.statuses.joined(0, SUCCESSOR);
    expect(node.expected()).toEqual(['web left']);
  });

  it.each([
    [WEB, { ...REMOVED, hasLeft: false }],
    [EPHEMERAL_WEB, UNKNOWN],
  ])(
    'counts as removed, but not as left, from its reap until its return, unless it is ephemeral (case %#)',
    (member, evidence) => {
      const node = steppedNode();
      node.fail(member);
      node.statuses.reap(1, 0, 0);
      expect(node.roster.evidenceOf('web')).toEqual(evidence);
      node.fail(member);
      expect(node.roster.evidenceOf('web')).toEqual(UNKNOWN);
    },
  );
});

describe('a member from the saved roster', () => {
  it('is expected back, in order of name, until it joins', () => {
    const node = restartedNode();
    node.fail(facts('www', 4));
    expect(node.expected()).toEqual(['web failed', 'www failed']);
    expect(node.roster.evidenceOf('web')).toEqual({ ...UNKNOWN, isExpected: true });
    expect(node.roster.unlisted('unknown')).toBeUndefined();
    node.statuses.joined(0, WEB);
    expect([node.expected(), node.roster.absentSince('web')]).toEqual([['www failed'], undefined]);
  });

  it('is forgotten at its original reconnect timeout', () => {
    const node = restartedNode({ members: [{ ...WEB, absentMs: RECONNECT_MS - 50 }] });
    node.roster.review(50);
    expect([node.expected(), node.flush()]).toEqual([['web failed'], undefined]);
    node.statuses.reap(51, RECONNECT_MS, TOMBSTONE_MS);
    expect([node.roster.evidenceOf('web'), node.changed, node.flush()?.members]).toEqual([
      UNKNOWN,
      ['web'],
      [],
    ]);
  });

  it.each<[string, Step]>([
    ['a force-leave', (node) => node.intent(REMOVAL)],
    ['a leave of unknown kind', (node) => node.intent()],
    ['a peer lists it as left', (node) => node.roster.review(0, ['web'])],
    [
      'a peer reports its removal',
      ({ departures, roster }) => {
        departures.merge(0, [departure(REMOVAL)]);
        roster.review(0);
      },
    ],
  ])('is removed after %s', (_, step) => {
    const node = restartedNode();
    step(node);
    expect([node.roster.evidenceOf('web'), node.flush()?.members]).toEqual([REMOVED, []]);
  });

  it('is expected back after a stop, until the stop expires', () => {
    const node = restartedNode();
    node.intent(STOP, 1);
    expect(node.flush()?.departures).toEqual([departure()]);
    node.roster.review(1);
    expect([node.expected(), node.flush()]).toEqual([['web left'], undefined]);
    expect(node.roster.evidenceOf('web')).toEqual({ hasLeft: true, isConfirmed: false, isExpected: true });
    node.statuses.reap(2, 0, 0);
    expect(node.expected()).toEqual([]);
  });

  it.each([
    [{ ltime: 50 }, ['web left'], 51],
    [{ ltime: 2 * CLOCK_REACH }, [], CLOCK],
    [{ ageSeconds: TOMBSTONE_MS }, [], CLOCK],
  ])('with the saved stop %j is expected back as %j', (fields, expected, clock) => {
    const node = restartedNode({ departures: [departure(fields)] });
    expect([node.expected(), node.clock.time]).toEqual([expected, clock]);
  });

  it('is forgotten, but not removed, when an ephemeral host reuses its address', () => {
    const node = restartedNode();
    node.statuses.joined(0, { ...EPHEMERAL_WEB, name: 'new' });
    expect([node.roster.evidenceOf('web'), node.changed, node.flush()?.members]).toEqual([
      UNKNOWN,
      ['web'],
      [],
    ]);
  });

  it('is dropped from the address index once it has expired', () => {
    const { roster, table, statuses } = restartedNode();
    roster.review(RECONNECT_MS + 1);
    const lookup = vi.spyOn(table, 'get');
    statuses.joined(RECONNECT_MS + 2, SUCCESSOR);
    expect(lookup).not.toHaveBeenCalledWith('web');
  });

  it('is not removed by a stale leave intent', () => {
    const node = restartedNode();
    node.table.add(WEB, 'failed').statusLTime = 11;
    node.intent(REMOVAL);
    expect(node.roster.evidenceOf('web')).toEqual({ ...UNKNOWN, isExpected: true });
  });

  it('stays expected back when another member at its address fails', () => {
    const node = restartedNode();
    node.table.add(SUCCESSOR, 'alive');
    node.statuses.gone(0, 'new');
    expect(node.expected()).toEqual(['new failed', 'web failed']);
  });

  it("is skipped if it is alive, has this node's address, or exceeds the member limit", () => {
    const members = [DB, facts('old', 100), WEB, facts('extra', 5)].map((one) => ({ ...one, absentMs: 0 }));
    const { roster, table } = steppedNode({ saved: savedRoster({ members }), swim: { membersLimit: 3 } });
    table.add(DB, 'alive');
    roster.start(7);
    expect(members.map(({ name }) => roster.absentSince(name))).toEqual([undefined, undefined, 7, undefined]);
  });
});

it.each([
  [WEB, PEER_STORE, -50],
  [EPHEMERAL_WEB, PEER_STORE, undefined],
  [WEB, undefined, undefined],
])(
  'adopts a failure from the snapshot, unless the host is ephemeral or there is no peer store (case %#)',
  (member, peerStore, since) => {
    const { roster, table } = steppedNode({ peerStore });
    table.add(member, 'failed').leaveTime = -50;
    roster.start(0);
    expect([roster.absentSince('web'), roster.unlisted('web')]).toEqual([since, undefined]);
  },
);

it('confirms a new removal at once, but a saved removal only after a push/pull', () => {
  const node = restartedNode({ members: [], departures: [departure(REMOVAL)] });
  node.intent({ node: 'db', ...REMOVAL }, 1);
  expect(node.roster.evidenceOf('db')).toEqual(REMOVED);
  expect(node.roster.evidenceOf('web')).toEqual({ ...REMOVED, isConfirmed: false });
  node.mergeRoster({});
  expect(node.roster.evidenceOf('web')).toEqual(REMOVED);
});

it.each([
  [[], false],
  [['peer'], true],
])('after a planned restart with the live members %j, is synced: %s', (alive, isSynced) => {
  expect(restartedNode({}, { resume: { alive } as unknown as ResumeState }).roster.isSynced).toBe(isSynced);
});

describe('saving the roster', () => {
  it('includes the live and expected members, and the leaves of former members that are not ephemeral', () => {
    const node = restartedNode();
    node.statuses.joined(0, DB);
    node.fail(facts('failed', 4), 400);
    node.leave(REMOVAL, facts('gone', 5));
    node.leave(REMOVAL, { ...facts('spot', 6), meta: EPHEMERAL_WEB.meta });
    node.intent({ node: 'unknown', ...REMOVAL });
    node.wake(1_000);
    expect(node.saves).toMatchObject([
      {
        members: [
          { name: 'web', absentMs: 1_000 },
          { name: 'db', address: DB.address, absentMs: undefined },
          { name: 'failed', absentMs: 600 },
        ],
        departures: [{ node: 'gone' }],
      },
    ]);
    expect(node.saves[0]).not.toHaveProperty('isRekeyed');
  });

  it('happens after the start only if another member is known', () => {
    const nodes = [steppedNode(), steppedNode(), steppedNode({ saved: savedRoster() })];
    nodes[1].table.add(DB, 'alive');
    for (const { roster } of nodes) roster.start(0);
    expect(nodes.map((node) => node.flush()?.members.length)).toEqual([undefined, 1, 1]);
  });

  it.each<[string, Step]>([
    ['an ephemeral host', (node) => node.leave(REMOVAL, EPHEMERAL_WEB)],
    ["this node's tags", (node) => node.statuses.updated(0, facts('me', 100))],
    ['the leave of an unknown node', (node) => node.intent(STOP)],
    [
      'a user event',
      (node) => node.roster.see(0, { type: 'user', name: 'a', ltime: 1, payload: null, coalesce: false }),
    ],
  ])('is not caused by %s', (_, step) => {
    const node = steppedNode();
    step(node);
    node.roster.review(0);
    expect(node.flush()).toBeUndefined();
  });

  it.each([STOP, {}])(
    'follows the removal of a member that left with %j, from an intent or a push/pull',
    (kind) => {
      const node = steppedNode();
      node.leave(kind);
      node.roster.review(0);
      node.flush();
      node.intent({ ltime: 11, prune: false, ...REMOVAL });
      expect(node.flush()?.departures).toMatchObject([{ ltime: 11 }]);
      node.departures.merge(0, [departure({ ltime: 12, ...REMOVAL })]);
      node.roster.review(0);
      expect(node.flush()?.departures).toMatchObject([{ ltime: 12 }]);
    },
  );

  it('keeps a removal until it expires, and then ignores the name', () => {
    const node = restartedNode();
    node.intent(REMOVAL);
    node.roster.review(0);
    expect(node.flush()?.departures).toEqual([departure(REMOVAL)]);
    node.statuses.reap(1, 0, 0);
    node.intent({ ltime: 11, ...REMOVAL });
    expect(node.flush()).toBeUndefined();
  });

  it('waits longer in a larger cluster, and longest for a tag change', () => {
    const delay = (others: number, step: Step) => {
      const node = steppedNode();
      for (let host = 10; host < 10 + others; host += 1) node.table.add(facts(`n${host}`, host), 'alive');
      node.statuses.joined(0, WEB);
      node.wake(1_000);
      step(node);
      return node.deadlines.next() - 1_000;
    };
    const fail: Step = (node) => node.statuses.gone(1_000, 'web');
    const update = (member: typeof WEB) => delay(2, (node) => node.statuses.updated(1_000, member));
    const usual = delay(2, fail);
    expect(usual).toBeGreaterThan(delay(0, fail));
    expect([facts('web', 4), EPHEMERAL_WEB].map(update)).toEqual([usual, usual]);
    expect(update(facts('web', 3, { load: '1' }))).toBe(4 * usual);
  });

  it('is not postponed by further changes', () => {
    const node = steppedNode();
    node.statuses.joined(0, WEB);
    const due = node.deadlines.next();
    node.statuses.updated(1, WEB);
    node.wake(due);
    expect(node.saves).toHaveLength(1);
  });
});

it.each([
  [STOP, true],
  [REMOVAL, true],
  [{ prune: true }, false],
])('a leave with %j leaves a tombstone: %s', (kind, hasTombstone) => {
  const { roster, intent } = restartedNode();
  expect(roster.hasTombstone('web')).toBe(false);
  intent(kind);
  expect(roster.hasTombstone('web')).toBe(hasTombstone);
});

it.each(['failed', 'left'] as const)(
  'a member reaped as %s has left only after a leave or a force-leave',
  (status) => {
    const { roster } = steppedNode();
    roster.see(0, { type: 'member-reap', members: [member('web', { status })] });
    expect(roster.evidenceOf('web')).toEqual({ ...REMOVED, hasLeft: status === 'left' });
    roster.leaveIntent(0, 'web');
    expect(roster.evidenceOf('web')).toEqual(REMOVED);
  },
);

it.each([true, false])(
  'a stopped member whose address is reused has left, unless it had returned and failed (%s)',
  (hasFailed) => {
    const node = restartedNode();
    node.intent(STOP);
    if (hasFailed) node.departures.returned(0, 'web', 11);
    node.statuses.joined(0, SUCCESSOR);
    expect(node.roster.evidenceOf('web')).toEqual({ ...REMOVED, hasLeft: !hasFailed });
  },
);

describe('a known departure', () => {
  it.each<[string, boolean, Step]>([
    ['a push/pull that does not name the member', false, (node) => node.mergeRoster({})],
    ['a failure', true, (node) => node.fail()],
    ['a reap', true, (node) => [node.fail(), node.statuses.reap(1, 0, 0)]],
    ["a peer's record of a stop", true, (node) => node.departures.merge(0, [departure(STOP)])],
    ["a peer's list of left members", true, (node) => node.mergeRoster({}, { leftMembers: ['web'] })],
  ])('follows from %s: %s', (_, expected, step) => {
    const node = steppedNode();
    step(node);
    expect(node.roster.hasDeparted('web')).toBe(expected);
  });

  it('follows from the saved roster only after the first push/pull', () => {
    const node = restartedNode();
    expect(node.roster.hasDeparted('web')).toBe(false);
    node.mergeRoster({});
    expect(node.roster.hasDeparted('web')).toBe(true);
  });

  it.each([
    [WEB, ['web']],
    [EPHEMERAL_WEB, []],
  ])(
    'is saved for a member that is pruned while it is leaving, unless it is ephemeral (case %#)',
    (host, saved) => {
      const node = steppedNode();
      node.statuses.joined(0, host);
      node.intent({ ...REMOVAL, prune: true });
      node.wake(60_000);
      const last = node.flush(60_000);
      expect([node.table.get('web'), last?.departures.map((one) => one.node) ?? []]).toEqual([
        undefined,
        saved,
      ]);
    },
  );
});
