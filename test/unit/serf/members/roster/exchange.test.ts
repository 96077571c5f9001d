import { describe, expect, it } from 'vitest';
import { MAX_NAME_CHARS } from '../../../../../src/serf/members/leave-kinds.ts';
import { facts } from '../../../../support/machines/serf-parts.ts';
import {
  absence,
  departure,
  peerState,
  RECONNECT_MS,
  REMOVAL,
  restartedNode,
  STOP,
  savedRoster,
  steppedNode,
  TOMBSTONE_MS,
  WEB,
} from '../stepped-node.ts';

/** The roster of a peer that has been running since before this node saved its roster. */
const COMPLETE = { isComplete: true, completeMs: 60_000 };
const LISTS_WEB = { statusLTimes: new Map([['web', 1]]) };

describe('the shared roster', () => {
  it('has the kind, Lamport time and length of each absence', () => {
    const node = steppedNode();
    node.fail(WEB, 1_000);
    node.statuses.joinIntent(0, { node: 'web', ltime: 7 });
    node.leave(STOP, facts('db', 2));
    expect(node.roster.shared(6_000)).toMatchObject({
      absent: [{ node: 'db', isStopped: true, ltime: 0 }, absence({ ltime: 7 })],
      isComplete: true,
      completeMs: 0,
    });
  });

  it.each([
    [5_000, 10_000, 10_000],
    [250_000, TOMBSTONE_MS, 250_000],
    [250_000, TOMBSTONE_MS + 1, TOMBSTONE_MS + 1],
  ])(
    'marks an absence of %i ms that was saved %i ms ago as unconfirmed for %i ms',
    (absentMs, ageMs, unconfirmedMs) => {
      const { roster } = restartedNode({ members: [{ ...WEB, absentMs }], ageMs });
      expect(roster.shared(0)?.absent).toEqual([absence({ absentMs, unconfirmedMs })]);
    },
  );

  it('without a peer store, is omitted while empty, and is incomplete until a peer sends a complete roster', () => {
    const node = steppedNode({ peerStore: undefined });
    expect(node.roster.shared(0)).toBeUndefined();
    node.fail();
    node.mergeRoster({ completeMs: 90_000 });
    expect(node.roster.shared(0)).toMatchObject({ isComplete: false, completeMs: 0 });
    node.mergeRoster(COMPLETE);
    node.mergeRoster({ isComplete: true });
    expect(node.roster.shared(0)).toMatchObject(COMPLETE);
  });

  it('is incomplete while a member is suspected', () => {
    const { roster, swim } = steppedNode();
    swim.counts.suspect = 1;
    expect(roster.shared(0)?.isComplete).toBe(false);
  });

  it.each([
    [MAX_NAME_CHARS, true],
    [MAX_NAME_CHARS + 1, false],
  ])('with a name of %i characters is complete: %s', (length, isComplete) => {
    const node = steppedNode();
    node.fail(facts('n'.repeat(length)));
    expect(node.roster.shared(0)?.isComplete).toBe(isComplete);
  });
});

describe("an entry in a peer's roster", () => {
  it('is adopted, reported and saved once', () => {
    const node = steppedNode();
    node.mergeRoster({ absent: [absence()] });
    expect([node.changed.splice(0), node.flush()?.members]).toMatchObject([
      ['me', 'web'],
      [{ absentMs: 5_000 }],
    ]);
    node.mergeRoster({ absent: [absence()] });
    expect([node.changed, node.flush()]).toEqual([[], undefined]);
  });

  it.each([
    ['has expired', { absentMs: RECONNECT_MS + 1 }, 0],
    ["has a live member's address", { addr: facts('me', 100).addr }, 0],
    ['is about a listed member', { node: 'me' }, 0],
    ['claims a stop that is not recorded', { isStopped: true }, 0],
    ['is invalid', { node: '' }, 1],
    ['is outside the allowed networks', { addr: Uint8Array.of(192, 0, 2, 1) }, 1],
  ])('is ignored if it %s', (_, fields, drops) => {
    const node = steppedNode({ swim: { cidrsAllowed: [{ addr: WEB.addr, bits: 8 }] } });
    node.mergeRoster({ absent: [absence(fields)] });
    expect([node.flush(), node.counters.get('drop:roster-entry')]).toEqual([undefined, drops]);
  });

  it("is adopted if it has a failed member's address and is about to expire", () => {
    const node = steppedNode();
    node.fail(facts('old', 3));
    node.mergeRoster({ absent: [absence({ absentMs: RECONNECT_MS })] });
    expect(node.expected()).toEqual(['old failed', 'web failed']);
  });

  it('confirms a failure from the snapshot', () => {
    const node = restartedNode();
    node.table.add(WEB, 'failed');
    node.mergeRoster({ absent: [absence()] });
    expect(node.roster.evidenceOf('web').isConfirmed).toBe(true);
  });

  it("corrects the start of a saved absence, even if the entry is unconfirmed and this node's roster is complete", () => {
    const node = restartedNode();
    node.mergeRoster(COMPLETE, LISTS_WEB);
    node.mergeRoster({ absent: [absence({ absentMs: 5_000, unconfirmedMs: 9_000 })] });
    expect(node.roster.absentSince('web')).toBe(-5_000);
  });

  it('ends a saved absence if it shows that the absence has expired', () => {
    const node = restartedNode();
    node.mergeRoster({ absent: [absence({ absentMs: RECONNECT_MS + 1 })] });
    node.roster.review(0);
    expect(node.expected()).toEqual([]);
  });

  it.each([
    [0, {}, true],
    [9_000, {}, false],
    [9_000, COMPLETE, true],
    [500, { isComplete: true }, false],
  ])(
    'that is unconfirmed for %i ms, in a roster with %j, confirms a saved absence: %s',
    (unconfirmedMs, fields, isConfirmed) => {
      const node = restartedNode();
      node.mergeRoster({ absent: [absence({ unconfirmedMs })], ...fields }, LISTS_WEB);
      expect(node.roster.evidenceOf('web')).toEqual({ isConfirmed, isExpected: true, hasLeft: false });
    },
  );

  it.each([
    [TOMBSTONE_MS, 10_000, ['web failed']],
    [TOMBSTONE_MS + 1, 10_000, []],
    [TOMBSTONE_MS + 1, TOMBSTONE_MS + 1, ['web failed']],
  ])(
    'that is unconfirmed for %i ms, and missing from a roster saved %i ms ago, results in %j',
    (unconfirmedMs, ageMs, expected) => {
      const node = restartedNode({ members: [], ageMs });
      node.mergeRoster({ absent: [absence({ unconfirmedMs })] });
      expect(node.expected()).toEqual(expected);
    },
  );

  it('is adopted by a new node only if it is older than the complete roster of that node', () => {
    const node = steppedNode();
    node.roster.start(0);
    node.mergeRoster(COMPLETE);
    node.mergeRoster({
      absent: [absence({ unconfirmedMs: 9_000 }), absence({ node: 'old', unconfirmedMs: 250_000 })],
    });
    expect(node.expected()).toEqual(['old failed']);
  });

  it.each([
    [{ isStopped: true, absentMs: RECONNECT_MS + 1 }, STOP, ['web left']],
    [{ ltime: 10 }, STOP, ['web left']],
    [{ ltime: 11 }, STOP, ['web failed']],
    [{ ltime: 10 }, REMOVAL, []],
    [{ ltime: 11 }, REMOVAL, ['web failed']],
  ])('with %j, after a leave with %j at time 10, results in %j', (fields, kind, expected) => {
    const node = steppedNode();
    node.intent(kind);
    node.mergeRoster({ absent: [absence(fields)] });
    expect([node.expected(), node.roster.evidenceOf('web').isExpected]).toEqual([
      expected,
      expected.length > 0,
    ]);
  });

  it('overrules an expired removal only if the member has returned since', () => {
    const node = restartedNode();
    node.intent(REMOVAL);
    node.departures.expire(1, 0);
    node.mergeRoster({ absent: [absence({ ltime: 10 })] });
    expect(node.expected()).toEqual([]);
    node.mergeRoster({ absent: [absence({ ltime: 11 })] });
    node.roster.review(0);
    expect(node.roster.evidenceOf('web')).toEqual({ hasLeft: false, isConfirmed: true, isExpected: true });
  });

  it('deletes a saved stop from which the member has returned', () => {
    const node = restartedNode({ departures: [departure()] });
    node.mergeRoster({ absent: [absence({ ltime: 11, absentMs: 1, unconfirmedMs: 10_000 })] });
    expect(node.flush()?.departures).toEqual([]);
  });
});

describe("a saved member that is missing from a peer's roster", () => {
  it('is forgotten if that roster is complete since the save', () => {
    const node = restartedNode();
    node.mergeRoster(COMPLETE);
    expect(node.roster.evidenceOf('web')).toEqual({ hasLeft: false, isConfirmed: true, isExpected: false });
  });

  it.each([
    ['that roster is incomplete', { ...COMPLETE, isComplete: false }, {}],
    [
      'that roster has only a stop that this node has not recorded',
      { ...COMPLETE, absent: [absence({ isStopped: true })] },
      {},
    ],
    ['the peer started after the save', { ...COMPLETE, completeMs: 5_000 }, {}],
    ["the peer's member table has the member", COMPLETE, LISTS_WEB],
  ])('is kept if %s', (_, fields, state) => {
    const node = restartedNode();
    node.mergeRoster(fields, state);
    expect(node.expected()).toEqual(['web failed']);
  });

  it('is kept after a push/pull with this node itself', () => {
    const node = restartedNode();
    node.swim.size = 1;
    node.mergeRoster(COMPLETE);
    expect([node.expected(), node.roster.isSynced]).toEqual([['web failed'], false]);
  });

  it.each(['fails again', 'appears in a roster'])(
    'is not expected back despite the snapshot, until it %s',
    (cause) => {
      const node = restartedNode();
      node.table.add(WEB, 'failed');
      node.mergeRoster(COMPLETE);
      expect(node.expected()).toEqual([]);
      if (cause === 'fails again') node.fail();
      else node.mergeRoster({ absent: [absence()] });
      expect(node.expected()).toEqual(['web failed']);
    },
  );
});

it.each([
  ['failed', true, LISTS_WEB],
  ['left', true, { leftMembers: ['web'] }],
  ['suspect', false, LISTS_WEB],
  ['unknown', false, {}],
])('a Serf peer for which a saved member is %s confirms the absence: %s', (status, isConfirmed, state) => {
  const { roster, changed } = restartedNode();
  for (const now of [0, 1]) {
    roster.merge(now, peerState(state), status === 'suspect' ? ['web'] : []);
    expect(roster.evidenceOf('web')).toMatchObject({ isConfirmed, hasLeft: status === 'left' });
    expect(changed).toEqual(isConfirmed ? ['me', 'web'] : ['me']);
  }
});

it("ignores a peer's left member if this node lists that member, or if its name is too long", () => {
  const { roster } = steppedNode();
  const leftMembers = ['me', 'n'.repeat(MAX_NAME_CHARS + 1), 'n'.repeat(MAX_NAME_CHARS)];
  roster.merge(0, peerState({ leftMembers }));
  expect(leftMembers.map((name) => roster.evidenceOf(name).hasLeft)).toEqual([false, false, true]);
});

it("truncates a peer's oversized list of left members", () => {
  const { roster } = steppedNode();
  roster.merge(0, peerState({ leftMembers: Array.from({ length: 10_000 }, (_, i) => `n${i}`) }));
  expect(['n0', 'n9999'].map((name) => roster.evidenceOf(name).hasLeft)).toEqual([true, false]);
});

describe('after a key change, the saved roster', () => {
  const rekeyed = () =>
    restartedNode({
      isRekeyed: true,
      members: [facts('db', 2), WEB].map((one) => ({ ...one, absentMs: 0 })),
    });

  it('is not shared, and stays marked, until the first push/pull', () => {
    const node = rekeyed();
    node.intent(STOP);
    expect(node.roster.shared(0)).toEqual({ absent: [], isComplete: false, completeMs: 0 });
    expect(node.flush()?.isRekeyed).toBe(true);
    node.mergeRoster({}, LISTS_WEB);
    expect(node.roster.shared(0)?.absent).toHaveLength(2);
    expect(node.flush()).not.toHaveProperty('isRekeyed');
  });

  it('is discarded if a planned restart changes the key before the host joins another cluster', () => {
    const node = steppedNode({ saved: savedRoster({ isRekeyed: true }), resume: { alive: [WEB] } as never });
    node.table.add(WEB, 'alive');
    node.roster.start(0);
    node.statuses.gone(0, 'web');
    expect(node.flush()?.isRekeyed).toBe(true);
    node.roster.merge(0, peerState());
    expect(node.discarded).toEqual(['web']);
  });

  it('is discarded if the peer knows none of its members', () => {
    const node = rekeyed();
    node.roster.merge(0, peerState());
    expect([node.expected(), node.discarded]).toEqual([[], ['db', 'web']]);
  });

  it.each(['SWIM', "the peer's roster"])('is kept if %s has one of its members', (source) => {
    const node = rekeyed();
    if (source === 'SWIM') node.swimNames.set('web', {});
    node.mergeRoster({ absent: source === 'SWIM' ? [] : [absence()] });
    expect([node.expected(), node.discarded]).toEqual([['db failed', 'web failed'], []]);
  });
});

it('limits the entries that it adopts and shares, counts the dropped entries, and does not claim to be complete', () => {
  const node = steppedNode();
  const absent = Array.from({ length: 1_100 }, (_, i) => absence({ node: `n${i}`, unconfirmedMs: 90_000 }));
  node.mergeRoster({ ...COMPLETE, absent });
  const dropped = node.counters.get('drop:roster-limit');
  node.mergeRoster({ ...COMPLETE, absent: [absence(), absence({ node: 'n0' })] });
  expect(node.counters.get('drop:roster-limit')).toBe(dropped + 1);
  expect(node.roster.absentSince('web')).toBeUndefined();
  node.fail(facts('db', 2));
  const shared = node.roster.shared(0);
  expect([shared?.absent.length, shared?.isComplete, shared?.completeMs]).toEqual([
    absent.length - dropped,
    false,
    0,
  ]);
});
