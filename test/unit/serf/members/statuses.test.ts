import { describe, expect, it } from 'vitest';
import type { MemberStatus } from '../../../../src/events/event.ts';
import { SERF_DEFAULTS } from '../../../../src/serf/config.ts';
import type { MemberStatuses } from '../../../../src/serf/members/statuses.ts';
import { REFUTE_AGAIN_MS } from '../../../../src/serf/members/statuses.ts';
import { joinCodec } from '../../../../src/serf/messages.ts';
import { bench, facts, statusesOn } from '../../../support/machines/serf-parts.ts';

/** Creates the member `x` with this status. Its join intent has the Lamport time `ltime`. */
function withMember(status: MemberStatus | 'unknown', ltime = 1) {
  const on = bench();
  const statuses = statusesOn(on);
  if (status !== 'unknown') {
    statuses.joinIntent(0, { ltime, node: 'x' });
    statuses.joined(0, facts('x'));
    if (status === 'leaving' || status === 'left')
      statuses.leaveIntent(0, { ltime: ltime + 1, node: 'x', prune: false });
    if (status === 'failed' || status === 'left') statuses.gone(100, 'x');
  }
  on.events.length = 0;
  on.log.length = 0;
  return { on, statuses };
}

function statusOf(statuses: MemberStatuses): MemberStatus | 'unknown' {
  return statuses.members.get('x')?.status ?? 'unknown';
}

describe('SWIM notifications', () => {
  const rows: [
    'joined' | 'gone' | 'updated',
    MemberStatus | 'unknown',
    MemberStatus | 'unknown',
    string[],
  ][] = [
    ['joined', 'unknown', 'alive', ['member-join x']],
    ['joined', 'alive', 'alive', ['member-join x']],
    ['joined', 'leaving', 'alive', ['member-join x']],
    ['joined', 'failed', 'alive', ['member-join x']],
    ['joined', 'left', 'alive', ['member-join x']],
    ['gone', 'unknown', 'unknown', []],
    ['gone', 'leaving', 'left', ['member-leave x']],
    ['gone', 'alive', 'failed', ['member-failed x']],
    ['gone', 'failed', 'failed', []],
    ['gone', 'left', 'left', []],
    ['updated', 'unknown', 'unknown', []],
    ['updated', 'alive', 'alive', ['member-update x']],
    ['updated', 'failed', 'failed', ['member-update x']],
    ['updated', 'leaving', 'leaving', ['member-update x']],
  ];
  it.each(rows)(
    '%s of a member that is %s results in the status %s and the events %j',
    (notice, before, after, events) => {
      const { on, statuses } = withMember(before);
      if (notice === 'gone') statuses.gone(200, 'x');
      else statuses[notice](200, facts('x'));
      expect(statusOf(statuses)).toBe(after);
      expect(on.eventSummaries()).toEqual(events);
      expect(statuses.members.failed.size).toBe(after === 'failed' ? 1 : 0);
      expect(statuses.members.left.size).toBe(after === 'left' ? 1 : 0);
    },
  );

  it('a new member in a full table evicts the earliest left member first, then the earliest failed member', () => {
    const on = bench({ swim: { membersLimit: 4 } });
    const statuses = statusesOn(on);
    const names = (): string[] => [...statuses.members.values()].map(({ name }) => name).sort();
    for (const [host, name] of ['a', 'b', 'c', 'd'].entries()) statuses.joined(0, facts(name, host + 1));
    statuses.gone(1, 'a');
    statuses.leaveIntent(2, { ltime: 9, node: 'b', prune: false });
    statuses.gone(3, 'b');
    statuses.joined(4, facts('e', 5));
    expect(names()).toEqual(['a', 'c', 'd', 'e']);
    statuses.joined(5, facts('f', 6));
    expect(names()).toEqual(['c', 'd', 'e', 'f']);
    expect(on.eventSummaries()).toContain('member-reap a');
  });

  it('a join does not scan the failed members', () => {
    const on = bench();
    const statuses = statusesOn(on);
    const COUNT = 50;
    const join = (name: string, port: number): void =>
      statuses.joined(0, { ...facts(name), address: { ...facts(name).address, port } });
    for (let i = 0; i < COUNT; i += 1) join(`old${i}`, i);
    for (let i = 0; i < COUNT; i += 1) statuses.gone(1, `old${i}`);
    let reads = 0;
    for (let i = 0; i < COUNT; i += 1) {
      const record = statuses.members.get(`old${i}`) ?? {};
      for (const [key, initial] of Object.entries(record)) {
        let value = initial;
        const get = (): unknown => {
          reads += 1;
          return value;
        };
        Object.defineProperty(record, key, { get, set: (next) => (value = next) });
      }
    }
    for (let i = 0; i < COUNT; i += 1) join(`new${i}`, COUNT + i);
    // A scan of the failed members for each join would read COUNT * COUNT fields.
    expect(reads).toBeLessThan(10 * COUNT);
    expect(statuses.members.failed.size).toBe(COUNT);
    reads = 0;
    statuses.joined(2, { ...facts('heir'), address: { ...facts('heir').address, port: 7 } });
    expect(statuses.members.get('old7')).toBeUndefined();
    expect(reads).toBeGreaterThan(0);
  });

  it('a second report of a death logs a warning with the number of the status', () => {
    const { on, statuses } = withMember('failed');
    statuses.gone(200, 'x');
    expect(on.texts()).toEqual(['Bad state when leave: 4']);
  });

  it('a rejoin replaces address, tags and versions and keeps the intent time', () => {
    const { statuses } = withMember('failed', 7);
    statuses.joined(200, facts('x', 9, { role: 'new' }));
    const member = statuses.members.get('x');
    expect(member?.facts.address.ip).toBe('10.0.0.9');
    expect(member?.tags).toEqual(new Map([['role', 'new']]));
    expect(member?.statusLTime).toBe(7);
    expect(member?.leaveTime).toBeUndefined();
  });

  it.each([
    [59_999, 1],
    [60_000, 0],
  ])('a return %i ms after a failure adds %i to the flap counter', (ms, flaps) => {
    const { on, statuses } = withMember('failed');
    statuses.joined(100 + ms, facts('x'));
    expect(on.counters.get('serf.member.flap')).toBe(flaps);
  });

  it('an event holds a copy of the member that later changes do not affect', () => {
    const on = bench();
    const statuses = statusesOn(on);
    statuses.joined(0, facts('x', 1, { v: '1' }));
    statuses.updated(0, facts('x', 1, { v: '2' }));
    statuses.gone(0, 'x');
    const seen = on.events.flatMap((event) => ('members' in event ? event.members : []));
    expect(seen.map((member) => `${member.status} ${member.tags.get('v')}`)).toEqual([
      'alive 1',
      'alive 2',
      'failed 2',
    ]);
  });

  it('each change is logged with the same text as in Serf', () => {
    const { on, statuses } = withMember('unknown');
    statuses.joined(0, facts('x'));
    statuses.updated(0, facts('x'));
    statuses.gone(0, 'x');
    statuses.leaveIntent(0, { ltime: 9, node: 'x', prune: true });
    expect(on.texts()).toEqual([
      'EventMemberJoin: x 10.0.0.1',
      'EventMemberUpdate: x',
      'EventMemberFailed: x 10.0.0.1',
      'EventMemberLeave (forced): x 10.0.0.1',
      'EventMemberReap (forced): x 10.0.0.1',
    ]);
  });
});

describe('a leave intent', () => {
  const rows: [MemberStatus | 'unknown', boolean, MemberStatus | 'unknown', string[], boolean][] = [
    ['unknown', false, 'unknown', [], true],
    ['alive', false, 'leaving', [], true],
    ['leaving', false, 'leaving', [], true],
    ['left', false, 'left', [], true],
    ['failed', false, 'left', ['member-leave x'], true],
    ['alive', true, 'leaving', [], true],
    ['left', true, 'unknown', ['member-reap x'], true],
    ['failed', true, 'unknown', ['member-leave x', 'member-reap x'], true],
  ];
  it.each(rows)(
    'about a member that is %s (prune: %s) results in the status %s and the events %j',
    (before, prune, after, events, again) => {
      const { on, statuses } = withMember(before, 10);
      expect(statuses.leaveIntent(300, { ltime: 20, node: 'x', prune })).toBe(again);
      expect(statusOf(statuses)).toBe(after);
      expect(on.eventSummaries()).toEqual(events);
      expect(on.clock.time).toBe(21);
    },
  );

  it('with a time that is not newer changes only the clock, and is not rebroadcast', () => {
    const { on, statuses } = withMember('alive', 10);
    expect(statuses.leaveIntent(0, { ltime: 10, node: 'x', prune: true })).toBe(false);
    expect(statusOf(statuses)).toBe('alive');
    expect(on.clock.time).toBe(11);
    expect(on.counters.get('drop:intent-stale')).toBe(1);
  });

  it('is applied when its time was known only from a push/pull', () => {
    const { statuses } = withMember('alive', 10);
    statuses.joinIntent(0, { ltime: 20, node: 'x' }, true);
    expect(statuses.leaveIntent(0, { ltime: 20, node: 'x', prune: false }, true)).toBe(false);
    expect(statusOf(statuses)).toBe('alive');
    expect(statuses.leaveIntent(0, { ltime: 20, node: 'x', prune: false })).toBe(true);
    expect(statusOf(statuses)).toBe('leaving');
    expect(statuses.leaveIntent(0, { ltime: 20, node: 'x', prune: false })).toBe(false);
  });

  it('is stale once a join intent with the same time has also arrived', () => {
    const { statuses } = withMember('alive', 10);
    statuses.joinIntent(0, { ltime: 20, node: 'x' }, true);
    expect(statuses.joinIntent(0, { ltime: 20, node: 'x' })).toBe(false);
    expect(statuses.leaveIntent(0, { ltime: 20, node: 'x', prune: false })).toBe(false);
    expect(statusOf(statuses)).toBe('alive');
  });

  it('does not have its own time sent in a push/pull, where it would count as a join', () => {
    const timesOf = ({ statuses }: ReturnType<typeof withMember>): number[] => {
      const times: number[] = [];
      statuses.members.eachLTime((ltime) => times.push(Number(ltime)));
      return times;
    };
    expect(timesOf(withMember('alive', 10))).toEqual([10]);
    expect(timesOf(withMember('leaving', 10))).toEqual([10]);
    expect(timesOf(withMember('left', 10))).toEqual([11]);
  });

  it('about a member that has already left is rebroadcast only once', () => {
    const { statuses } = withMember('left', 1);
    expect(statuses.leaveIntent(0, { ltime: 9, node: 'x', prune: false })).toBe(true);
    expect(statuses.leaveIntent(0, { ltime: 9, node: 'x', prune: false })).toBe(false);
  });

  it('about this node is refuted with a newer join intent if this node is not leaving', () => {
    const on = bench();
    const statuses = statusesOn(on);
    statuses.joined(0, facts('me'));
    expect(statuses.leaveIntent(0, { ltime: 8, node: 'me', prune: true })).toBe(false);
    expect(on.sent.map((message) => joinCodec.decode(message))).toEqual([{ ltime: 9, node: 'me' }]);
    expect(statuses.members.get('me')).toMatchObject({ status: 'alive', statusLTime: 9 });
  });

  it('about this node is refuted again later, for peers whose second-hand time equals the time of the first refutation', () => {
    const [us, peer] = [bench(), bench({ name: 'peer' })];
    const statuses = statusesOn(us);
    statuses.joined(0, facts('me'));
    // The peer does not know this node yet. A third member reports a leave at time 8, which the peer records as 9.
    const theirs = statusesOn(peer);
    theirs.leaveIntent(0, { ltime: 9, node: 'me', prune: false });
    theirs.joined(0, facts('me'));
    statuses.leaveIntent(0, { ltime: 8, node: 'me', prune: false });
    const receives = (message: Uint8Array): boolean => theirs.joinIntent(0, joinCodec.decode(message));
    expect(us.sent.map(receives)).toEqual([false]);
    expect(theirs.members.get('me')?.status).toBe('leaving');
    us.deadlines.take(REFUTE_AGAIN_MS)?.(REFUTE_AGAIN_MS);
    expect(us.sent.slice(1).map(receives)).toEqual([true]);
    expect(theirs.members.get('me')?.status).toBe('alive');
  });

  it('about this node is accepted while it is leaving', () => {
    const on = bench();
    on.context.state = 'leaving';
    const statuses = statusesOn(on);
    statuses.joined(0, facts('me'));
    expect(statuses.leaveIntent(0, { ltime: 8, node: 'me', prune: false })).toBe(true);
    expect(statuses.members.get('me')?.status).toBe('leaving');
    expect(on.sent).toEqual([]);
  });

  it('keeps the time of the failure, at which the tombstone timeout starts', () => {
    const { statuses } = withMember('failed');
    statuses.leaveIntent(5_000, { ltime: 9, node: 'x', prune: false });
    expect(statuses.members.get('x')?.leaveTime).toBe(100);
  });
});

describe('a join intent', () => {
  it.each([
    ['alive', 'alive'],
    ['leaving', 'alive'],
    ['left', 'left'],
    ['failed', 'failed'],
  ] as const)('about a member that is %s leaves it %s, without an event', (before, after) => {
    const { on, statuses } = withMember(before);
    expect(statuses.joinIntent(0, { ltime: 20, node: 'x' })).toBe(true);
    expect(statuses.members.get('x')).toMatchObject({ status: after, statusLTime: 20 });
    expect(on.eventSummaries()).toEqual([]);
    expect(statuses.joinIntent(0, { ltime: 20, node: 'x' })).toBe(false);
  });
});

describe('intents that arrive before their member', () => {
  it('a leave at 6 after a join at 5 makes the new member leaving at 6, and its arrival is a join', () => {
    const { on, statuses } = withMember('unknown');
    expect(statuses.joinIntent(0, { ltime: 5, node: 'x' })).toBe(true);
    expect(statuses.leaveIntent(0, { ltime: 6, node: 'x', prune: false })).toBe(true);
    expect(statuses.leaveIntent(0, { ltime: 6, node: 'x', prune: false })).toBe(false);
    statuses.joined(0, facts('x'));
    expect(statuses.members.get('x')).toMatchObject({ status: 'leaving', statusLTime: 6 });
    expect(on.eventSummaries()).toEqual(['member-join x']);
  });

  it('a leave that arrives before the return of a left member applies, unless a later join cancels it', () => {
    for (const joinsAgain of [false, true]) {
      const { statuses } = withMember('left', 5);
      statuses.leaveIntent(1_000, { ltime: 9, node: 'x', prune: false });
      if (joinsAgain) statuses.joinIntent(1_050, { ltime: 10, node: 'x' });
      statuses.joined(1_100, facts('x'));
      expect(statusOf(statuses)).toBe(joinsAgain ? 'alive' : 'leaving');
      statuses.gone(1_200, 'x');
      expect(statusOf(statuses)).toBe(joinsAgain ? 'failed' : 'left');
    }
  });

  it('a buffered join gives the member its time', () => {
    const { statuses } = withMember('unknown');
    statuses.joinIntent(0, { ltime: 5, node: 'x' });
    statuses.joined(0, facts('x'));
    expect(statuses.members.get('x')).toMatchObject({ status: 'alive', statusLTime: 5 });
  });

  it('a member is alive after a join, a leave and another join', () => {
    const { statuses } = withMember('unknown');
    statuses.joinIntent(0, { ltime: 1, node: 'x' });
    statuses.leaveIntent(0, { ltime: 2, node: 'x', prune: false });
    statuses.joinIntent(0, { ltime: 3, node: 'x' });
    statuses.joined(0, facts('x', 1, { role: 'a' }));
    expect(statuses.members.get('x')).toMatchObject({ status: 'alive', tags: new Map([['role', 'a']]) });
  });

  it('are forgotten by the reaper after five minutes', () => {
    const { statuses } = withMember('unknown');
    statuses.leaveIntent(0, { ltime: 6, node: 'x', prune: false });
    statuses.reap(300_001, 1, 1);
    statuses.joined(300_002, facts('x'));
    expect(statusOf(statuses)).toBe('alive');
  });
});

describe('pruning a leaving member', () => {
  const WAIT = SERF_DEFAULTS.broadcastTimeoutMs + SERF_DEFAULTS.leavePropagateDelayMs;

  function pruned() {
    const bed = withMember('alive');
    bed.statuses.leaveIntent(0, { ltime: 9, node: 'x', prune: true });
    expect(bed.on.deadlines.at('prune:x')).toBe(WAIT);
    return bed;
  }

  it('waits as long as a leave takes and then erases the member', () => {
    const { on, statuses } = pruned();
    statuses.gone(1_000, 'x');
    expect(statusOf(statuses)).toBe('left');
    on.wake(WAIT);
    expect(statusOf(statuses)).toBe('unknown');
    expect(on.eventSummaries()).toEqual(['member-leave x', 'member-reap x']);
  });

  it('is cancelled when the member refutes in the meantime', () => {
    const { on, statuses } = pruned();
    statuses.joinIntent(1_000, { ltime: 10, node: 'x' });
    on.wake(WAIT);
    expect(statusOf(statuses)).toBe('alive');
    expect(on.eventSummaries()).toEqual([]);
  });
});

describe('a live member that is reported to be leaving', () => {
  const LONGEST = 2 * SERF_DEFAULTS.broadcastTimeoutMs + SERF_DEFAULTS.leavePropagateDelayMs;
  const OVERDUE = 3 * LONGEST;

  it('becomes alive again when its leave is long overdue, so its death counts as a failure', () => {
    const { on, statuses } = withMember('leaving');
    expect(on.deadlines.at('leaving:x')).toBe(LONGEST);
    on.wake(LONGEST);
    expect(statusOf(statuses)).toBe('leaving');
    expect(on.deadlines.at('leaving:x')).toBe(OVERDUE);
    on.wake(OVERDUE);
    expect(statusOf(statuses)).toBe('alive');
    statuses.gone(OVERDUE + 1, 'x');
    expect(on.eventSummaries()).toEqual(['member-failed x']);
  });

  it('stays leaving while it is suspect, and becomes alive once it has refuted the suspicion', () => {
    const record = { status: 'suspect' };
    const on = bench({ port: { members: new Map([['x', record]]) } });
    const statuses = statusesOn(on);
    statuses.joined(0, facts('x'));
    statuses.leaveIntent(0, { ltime: 6, node: 'x', prune: false });
    on.wake(LONGEST);
    on.wake(OVERDUE);
    expect(statusOf(statuses)).toBe('leaving');
    record.status = 'alive';
    on.wake(OVERDUE + LONGEST);
    expect(statusOf(statuses)).toBe('alive');
  });

  it('learns of the claim from a push/pull once a leave would have ended, even without gossip, and refutes it', () => {
    const [us, them] = [bench({ name: 'x' }), bench()];
    const statuses = statusesOn(us);
    statuses.joined(0, facts('x'));
    statuses.joinIntent(0, { ltime: 5, node: 'x' });
    const theirs = statusesOn(them);
    theirs.joined(0, facts('x'));
    theirs.joinIntent(0, { ltime: 5, node: 'x' });
    theirs.leaveIntent(0, { ltime: 6, node: 'x', prune: false });
    const exchange = (): void =>
      theirs.members.eachLTime((ltime, node) => statuses.joinIntent(0, { ltime, node }, true));
    exchange();
    expect(us.sent).toEqual([]);
    them.wake(LONGEST);
    exchange();
    expect(us.sent.map((message) => theirs.joinIntent(0, joinCodec.decode(message)))).toEqual([true]);
    expect(theirs.members.get('x')?.status).toBe('alive');
  });

  it('stays left if it really did leave', () => {
    const { on, statuses } = withMember('left');
    on.wake(LONGEST);
    expect(statusOf(statuses)).toBe('left');
    statuses.reap(1e12, 0, 0);
    expect(on.deadlines.at('leaving:x')).toBe(undefined);
  });
});

describe('reaping', () => {
  it.each(['failed', 'left'] as const)(
    'a %s member is reaped when it is strictly older than the limit of its list',
    (status) => {
      const { on, statuses } = withMember(status);
      const [failed, left] = status === 'failed' ? [1_000, 1e9] : [1e9, 1_000];
      statuses.reap(1_100, failed!, left!);
      expect(statusOf(statuses)).toBe(status);
      statuses.reap(1_101, failed!, left!);
      expect(statusOf(statuses)).toBe('unknown');
      expect(on.eventSummaries()).toEqual(['member-reap x']);
      expect(on.texts()).toEqual(['EventMemberReap: x']);
    },
  );

  it("a member's own limit replaces the general limit", () => {
    const on = bench({ reconnectTimeoutOverride: (member, ms) => (member.name === 'x' ? 10 : ms) });
    const statuses = statusesOn(on);
    for (const name of ['x', 'y']) {
      statuses.joined(0, facts(name));
      statuses.gone(0, name);
    }
    statuses.reap(11, 1_000, 1_000);
    expect([...statuses.members.values()].map((member) => member.name)).toEqual(['y']);
  });
});
