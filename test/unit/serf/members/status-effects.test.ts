import { describe, expect, it, vi } from 'vitest';
import { EPHEMERAL_TIMEOUT_MS } from '../../../../src/events/ephemeral.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { CLOCK, EPHEMERAL_WEB, REMOVAL, STOP, steppedNode, WEB } from './stepped-node.ts';

describe('a failed member whose address is reused', () => {
  const SUCCESSOR = facts('new', 3);

  it.each(['before', 'after'])('is reaped if the successor joins %s the failure is detected', (order) => {
    const { statuses, eventSummaries } = steppedNode();
    statuses.joined(0, WEB);
    if (order === 'before') statuses.joined(0, SUCCESSOR);
    statuses.gone(0, 'web');
    if (order === 'after') statuses.joined(0, SUCCESSOR);
    expect(eventSummaries()).toContain('member-reap web');
  });

  it.each([
    { ip: '10.0.0.4', port: 7946 },
    { ip: '10.0.0.3', port: 1 },
  ])('is reaped if the successor moves there from %j', (address) => {
    const { statuses, fail, table } = steppedNode();
    statuses.joined(0, { ...SUCCESSOR, address });
    fail();
    expect(table.failed.size).toBe(1);
    statuses.updated(0, SUCCESSOR);
    expect(table.failed.size).toBe(0);
  });

  it("is reaped even if many tag changes arrive between the successor's join and the failure", () => {
    const { statuses, table } = steppedNode();
    const busy = facts('busy', 9);
    for (const member of [WEB, { ...WEB, name: 'new' }, busy]) statuses.joined(0, member);
    for (let i = 0; i < 1_000; i += 1) statuses.updated(0, busy);
    statuses.gone(0, 'web');
    expect(table.get('web')).toBeUndefined();
  });

  it('is gone if it had returned from an earlier stop', () => {
    const { leave, fail, statuses, departures } = steppedNode();
    leave(STOP);
    fail();
    departures.returned(0, 'web', 12);
    statuses.joined(0, SUCCESSOR);
    expect(departures.of('web')).toBe('gone');
  });
});

describe('the kind of a leave', () => {
  it('is updated and rebroadcast once for a left member, although a push/pull has raised its time', () => {
    const { leave, statuses, intent, departures } = steppedNode();
    leave(STOP);
    statuses.leaveIntent(0, { node: 'web', ltime: 15, prune: false }, true);
    expect(departures.of('web')).toBe('stopped');
    expect([12, 12].map((ltime) => intent({ ltime, ...REMOVAL }))).toEqual([true, false]);
    expect(departures.of('web')).toBe('gone');
  });

  it.each(['web', 'me'])('is not recorded from a stale or refuted intent (member: %s)', (node) => {
    const { table, intent, departures } = steppedNode();
    table.add(WEB, 'failed').statusLTime = 11;
    expect([intent({ node, ...REMOVAL }), departures.leftAt(node)]).toEqual([false, undefined]);
  });

  it('does not apply to a failure after a refutation', () => {
    const { statuses, intent, departures } = steppedNode();
    statuses.joined(0, WEB);
    intent(REMOVAL);
    statuses.joinIntent(0, { node: 'web', ltime: 11 });
    statuses.gone(0, 'web');
    expect(departures.of('web')).toBeUndefined();
  });

  it('is kept, and the member is notified, if the intent arrives before the join', () => {
    const sendUser = vi.fn();
    const { statuses, intent, departures, wake } = steppedNode({ port: { sendUser } });
    intent(STOP);
    statuses.joined(0, WEB);
    wake(0);
    expect([departures.of('web'), sendUser.mock.calls.length]).toEqual(['stopped', 1]);
  });
});

it.each([
  ['a leave intent shortly before', 'leaving', 100, false],
  ['a leave intent long before', 'alive', 10_000, false],
  ['a leave from a push/pull', 'alive', 100, true],
])(
  'a left member that returns after %s is %s, and does not count as flapping',
  (_, status, delayMs, isSecondHand) => {
    const { leave, statuses, table, counters } = steppedNode();
    leave(STOP);
    statuses.leaveIntent(5_000, { node: 'web', ltime: 12, prune: false }, isSecondHand);
    statuses.joined(5_000 + delayMs, WEB);
    expect([table.get('web')?.status, counters.get('serf.member.flap')]).toEqual([status, 0]);
  },
);

it.each(['unknown', 'leaving', 'failed'] as const)(
  'drops an old join intent after the prune of a member that was %s',
  (status) => {
    const { table, intent, statuses, counters, wake } = steppedNode();
    if (status !== 'unknown') table.add(WEB, status);
    intent({ prune: true });
    wake(60_000);
    expect(statuses.joinIntent(60_000, { node: 'web', ltime: 9 })).toBe(false);
    expect(counters.get('drop:intent-buried')).toBe(1);
  },
);

it.each([
  ['refutes a new time about this node from a push/pull', 'me', CLOCK, 'alive', 1],
  ['does not refute a time from before the start', 'me', CLOCK - 1, 'alive', 0],
  ["does not refute another member's time", 'web', CLOCK, 'alive', 0],
  ['does not refute while leaving', 'me', CLOCK, 'leaving', 0],
] as const)('%s', (_, node, ltime, state, broadcasts) => {
  const { statuses, table, context, sent, wake } = steppedNode();
  table.add(WEB, 'alive');
  context.state = state;
  statuses.joinIntent(0, { node, ltime }, true);
  wake(0);
  expect(sent).toHaveLength(broadcasts);
});

it("does not cancel this node's slow leave with a join intent or a timeout", () => {
  const { statuses, table, context, intent, wake } = steppedNode();
  context.state = 'leaving';
  intent({ node: 'me' });
  statuses.announceJoin(0);
  for (const now of [60_000, 120_000]) wake(now);
  expect(table.get('me')?.status).toBe('leaving');
});

it('neither drops nor prunes on a plain leave intent about an unknown node', () => {
  const addTombstone = vi.fn();
  const { intent, counters } = steppedNode({ port: { addTombstone } });
  intent();
  expect([addTombstone.mock.calls, counters.get('drop:intent-stale')]).toEqual([[], 0]);
});

it('accepts a leave intent whose time came from a push/pull, despite a second push/pull and an old join intent', () => {
  const { statuses, table, intent } = steppedNode();
  table.add(WEB, 'alive');
  for (const now of [0, 1]) statuses.joinIntent(now, { node: 'web', ltime: 10 }, true);
  statuses.joinIntent(1, { node: 'web', ltime: 9 });
  intent({ ltime: 10 });
  expect(table.get('web')?.status).toBe('leaving');
});

it('names the member in the fields of a log record', () => {
  const { statuses, log } = steppedNode();
  statuses.joined(0, WEB);
  expect(log).toMatchObject([{ fields: { member: 'web' } }]);
});

it('periodically reaps ephemeral hosts, and other members after the reconnect timeout', () => {
  const { statuses, table, fail, wake } = steppedNode({ reconnectTimeoutMs: 2 * EPHEMERAL_TIMEOUT_MS });
  statuses.start(0);
  statuses.joined(0, facts('peer'));
  fail(facts('db', 2));
  fail(EPHEMERAL_WEB);
  wake(EPHEMERAL_TIMEOUT_MS);
  expect([...table.failed].map(({ name }) => name)).toEqual(['db']);
  wake(3 * EPHEMERAL_TIMEOUT_MS);
  expect(table.failed.size).toBe(0);
});

it('reports each change of a member as a finding', () => {
  const { context, statuses, intent } = steppedNode();
  const onFinding = vi.fn();
  Object.assign(context, { onFinding });
  statuses.joined(0, WEB);
  statuses.updated(0, { ...WEB, port: 1 });
  statuses.gone(0, 'web');
  intent({ prune: true });
  expect(onFinding.mock.calls.flat()).toMatchObject([
    { type: 'join', member: { name: 'web' } },
    { type: 'update', member: { port: 1 }, before: { port: WEB.port } },
    { type: 'failed' },
    { type: 'leave', isLate: false },
    { type: 'reap' },
  ]);
});

it('keeps no timer for a member that has completed its leave', () => {
  const node = steppedNode();
  node.leave(STOP);
  node.wake(60_000);
  expect(node.deadlines.size).toBe(0);
});
