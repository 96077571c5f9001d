import { describe, expect, it } from 'vitest';
import { MAX_DEPARTURES, MAX_NAME_CHARS } from '../../../../src/serf/members/leave-kinds.ts';
import { CLOCK, DRAIN, departure, REMOVAL, STOP, steppedNode, TOMBSTONE_MS, WEB } from './stepped-node.ts';

const LEAVE = { node: 'web', ltime: 10, prune: false };

function recorded(kind: object = STOP) {
  const node = steppedNode();
  node.departures.record(0, { ...LEAVE, ...kind });
  return node;
}

describe('a leave intent', () => {
  it.each([
    [STOP, 'stopped', true],
    [DRAIN, 'gone', true],
    [REMOVAL, 'gone', false],
    [{ ...STOP, prune: true }, 'gone', false],
    [{}, undefined, false],
  ])('with %j has the kind %s on this node and on a peer (will return: %s)', (fields, kind, willReturn) => {
    const [own, peer] = [steppedNode().departures, steppedNode().departures];
    expect(own.record(0, { ...LEAVE, ...fields })).toBe(kind !== undefined);
    peer.merge(0, own.shared(0));
    for (const one of [own, peer]) expect([one.of('web'), one.willReturn('web')]).toEqual([kind, willReturn]);
  });

  it.each([
    [{ ...STOP, ltime: 11 }, REMOVAL, true],
    [{ ...REMOVAL, ltime: 9 }, STOP, false],
    [REMOVAL, STOP, true],
    [REMOVAL, DRAIN, true],
    [REMOVAL, REMOVAL, false],
    [DRAIN, STOP, false],
    [STOP, REMOVAL, false],
    [{}, STOP, false],
  ])('with %j replaces a leave with %j at time 10: %s', (second, first, replaces) => {
    const { departures } = recorded(first);
    const { version } = departures;
    expect(departures.record(7, { ...LEAVE, ...second })).toBe(replaces);
    expect([departures.leftAt('web') === 7, departures.version > version]).toEqual([replaces, replaces]);
  });

  it('does not apply while the member is alive', () => {
    const { departures, table } = recorded();
    table.add(WEB, 'alive');
    expect([departures.of('web'), departures.leaveLTime('web'), departures.willReturn('web')]).toEqual([
      undefined,
      undefined,
      false,
    ]);
  });

  it('is ignored if the member has returned from a leave with the same time', () => {
    const { departures } = recorded();
    departures.back('web');
    expect(departures.record(0, { ...LEAVE, ...REMOVAL })).toBe(false);
  });

  it('is not recorded if the name is too long', () => {
    const { departures } = steppedNode();
    const record = (length: number) => departures.record(0, { ...LEAVE, ...STOP, node: 'n'.repeat(length) });
    expect([MAX_NAME_CHARS, MAX_NAME_CHARS + 1].map(record)).toEqual([true, false]);
  });
});

describe("a peer's entry", () => {
  it.each([
    [{ node: 'me' }, false],
    [{ ltime: CLOCK }, false],
    [{ ageSeconds: TOMBSTONE_MS / 1_000 }, true],
    [{ ageSeconds: TOMBSTONE_MS / 1_000 + 1 }, false],
  ])('with %j is accepted: %s', (fields, isAccepted) => {
    const { departures, table } = steppedNode();
    table.setStatus(table.get('me')!, 'leaving');
    departures.merge(0, [departure(fields)]);
    expect(departures.shared(0)).toEqual(isAccepted ? [departure(fields)] : []);
  });

  it.each([
    ['alive', 9, false],
    ['failed', 10, true],
    ['failed', 11, false],
    ['left', 11, true],
  ] as const)(
    'with time 10, for a member that is %s at time %i, is accepted: %s',
    (status, ltime, isAccepted) => {
      const { departures, table } = steppedNode();
      table.add(WEB, status).statusLTime = ltime;
      departures.merge(0, [departure()]);
      expect(departures.leftAt('web') !== undefined).toBe(isAccepted);
    },
  );

  it.each([
    ['left', [], 10, 'stopped'],
    ['left', [], 9, undefined],
    ['failed', ['web'], 10, undefined],
    [undefined, ['web'], 10, 'stopped'],
    [undefined, [], 10, undefined],
  ] as const)(
    'overrules a return only if the member has left (status: %s, left on the peer: %j, time: %i)',
    (status, left, ltime, kind) => {
      const { departures, table } = recorded();
      departures.back('web');
      if (status !== undefined) table.add(WEB, status);
      departures.merge(0, [departure({ ltime })], left);
      expect(departures.of('web')).toBe(kind);
    },
  );

  it('expires at the original time, which is reported as a change', () => {
    const { departures, changed } = steppedNode();
    departures.merge(5_000, [departure({ ageSeconds: 3 })]);
    departures.expire(3_000, 1_000);
    expect([departures.of('web'), changed.splice(0)]).toEqual(['stopped', ['web']]);
    departures.expire(3_001, 1_000);
    expect([departures.of('web'), changed]).toEqual([undefined, ['web']]);
  });
});

it.each([
  [[10], 'stopped', 0],
  [[11], undefined, 11],
  [[15, 12], undefined, 15],
  [[CLOCK], undefined, CLOCK],
  [[CLOCK + 1], 'stopped', 0],
])('after a stop at time 10 and reported returns at %j, the kind is %s', (ltimes, kind, returnLTime) => {
  const { departures } = recorded();
  for (const ltime of ltimes) departures.returned(0, 'web', ltime);
  expect([departures.of('web'), departures.returnLTime('web')]).toEqual([kind, returnLTime]);
});

it.each([false, true])(
  'a stopped member is gone once it is replaced, despite an outdated peer (had returned: %s)',
  (hadReturned) => {
    const { departures } = recorded();
    if (hadReturned) departures.returned(0, 'web', 11);
    departures.replaced('web');
    departures.merge(0, [departure()], ['web']);
    expect(departures.shared(0)).toEqual([departure(REMOVAL)]);
  },
);

it('records nothing when a member that never left is replaced', () => {
  const { departures } = steppedNode();
  departures.replaced('web');
  expect(departures.shared(0)).toEqual([]);
});

it('truncates an oversized list, and evicts the oldest leaves above the limit', () => {
  const { departures, counters } = steppedNode();
  const entry = (_: unknown, i: number) => departure({ node: `n${i}`, ageSeconds: i === 1_000 ? 9 : 0 });
  departures.merge(0, Array.from({ length: MAX_DEPARTURES + 1 }, entry));
  expect(departures.of('n1000')).toBe('stopped');
  departures.record(1, { ...LEAVE, ...STOP });
  expect([departures.of('n1000'), departures.of('web')]).toEqual([undefined, 'stopped']);
  expect(counters.get('drop:departure-evicted')).toBeGreaterThan(0);
});
