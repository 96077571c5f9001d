import { describe, expect, it, vi } from 'vitest';
import type { RememberedFailure } from '../../../../src/serf/config.ts';
import { SnapshotFailures } from '../../../../src/serf/members/snapshot-failures.ts';
import { infoOf } from '../../../../src/serf/members/table.ts';
import { type BenchOptions, facts } from '../../../support/machines/serf-parts.ts';
import { CLOCK, departure, peerState, RECONNECT_MS, steppedNode, WEB } from './stepped-node.ts';

const LISTS_WEB = { statusLTimes: new Map([['web', 1]]) };
const REAP_AT = RECONNECT_MS - 5_000;

/** A node that started at time 0, with a snapshot in which `web` failed 5 s earlier. */
function started(fields: Partial<RememberedFailure> = {}, options: BenchOptions = {}) {
  const node = steppedNode({
    rememberedFailures: [{ ...WEB, ageMs: 5_000, isDormant: false, ...fields }],
    ...options,
  });
  const [add, failedState] = [vi.fn(), vi.fn()];
  const remembered = new SnapshotFailures(node.context, {
    table: node.table,
    reconnectTargets: { add },
    recorder: { failedState },
    leaveIntent: (...args) => node.statuses.leaveIntent(...args),
  });
  node.table.add(facts('db', 2), 'alive');
  remembered.start(0);
  return {
    ...node,
    remembered,
    reconnects: add.mock.calls,
    records: failedState.mock.calls,
    status: () => node.table.get('web')?.status,
  };
}

describe('a failed member from the snapshot', () => {
  it('is listed with its original time, without an event, and becomes a reconnect target', () => {
    const { table, events, reconnects, wake } = started({ ageMs: RECONNECT_MS });
    wake(0);
    expect(table.get('web')).toMatchObject({ facts: WEB, status: 'failed', leaveTime: -RECONNECT_MS });
    expect([events, reconnects]).toMatchObject([[], [[0, 'failed', { name: 'web' }]]]);
  });

  it.each<[string, Partial<RememberedFailure>, BenchOptions]>([
    ['it has expired', { ageMs: RECONNECT_MS + 1 }, {}],
    ['its own timeout has expired', {}, { reconnectTimeoutOverride: () => 1 }],
    ["it has this node's name", { name: 'me' }, {}],
    ["it has this node's address", facts('web', 100), {}],
    ['the table is full', {}, { swim: { membersLimit: 2 } }],
  ])('is recorded as reaped if %s', (_, fields, options) => {
    const { table, reconnects, records } = started(fields, options);
    expect([table.failed.size, reconnects, records]).toEqual([0, [], [[fields.name ?? 'web', 'reaped']]]);
  });

  it('is ignored if it is already listed as alive', () => {
    const { table, reconnects, records } = started({ name: 'db' });
    expect([table.failed.size, reconnects, records]).toEqual([0, [], []]);
  });

  it.each([
    ['is pruned if a peer has only its tombstone', {}, -5_000, undefined],
    ['is pruned by a tombstone if it failed just as this node started', {}, 0, undefined],
    ['is kept despite a tombstone if the peer lists it', LISTS_WEB, 0, 'failed'],
    ['is kept despite a tombstone if it failed after the start', {}, 1, 'failed'],
  ])('%s', (_, state, leaveTime, expected) => {
    const { remembered, table, status } = started();
    table.get('web')!.leaveTime = leaveTime;
    remembered.reconcile(9, peerState(state), ['unknown', 'web'], false);
    expect(status()).toBe(expected);
  });

  it.each([
    ['left', 'a removal after the failure', { ageSeconds: 6 }, {}],
    ['failed', 'a removal before the failure', { ageSeconds: 7 }, {}],
    ['failed', 'a removal that is ahead of the clock', { ltime: CLOCK }, {}],
    ['failed', 'a removal, but lists the member', {}, LISTS_WEB],
    ['failed', 'the removal of an unknown node', { node: 'unknown' }, {}],
    ['failed', 'a stop', { isGone: false }, {}],
    ['failed', 'a drain', { willReturn: true }, {}],
  ])('is %s if a peer has recorded %s', (expected, _, fields, state) => {
    const { remembered, status } = started();
    remembered.reconcile(
      1_000,
      peerState({ departures: [departure({ isGone: true, ...fields })], ...state }),
      [],
      false,
    );
    expect(status()).toBe(expected);
  });
});

it.each([
  ['a tombstone', {}, ['web']],
  ['a recorded removal', { departures: [departure({ isGone: true })] }, []],
])('reports a leave as late if it was inferred from %s', (_, state, tombstones) => {
  const { remembered, context } = started();
  const onFinding = vi.fn();
  Object.assign(context, { onFinding });
  remembered.reconcile(0, peerState(state), tombstones, false);
  expect(onFinding.mock.calls[0]).toMatchObject([{ type: 'leave', isLate: true }]);
});

describe('a dormant member', () => {
  const dormant = () => started({ isDormant: true });

  it('is listed until its timeout, and is never contacted, even if a peer lists it afterwards', () => {
    const { remembered, status, wake, reconnects, records } = dormant();
    wake(REAP_AT - 1);
    expect([status(), remembered.isDormant('web')]).toEqual(['failed', true]);
    wake(REAP_AT);
    remembered.reconcile(REAP_AT + 1, peerState(LISTS_WEB), [], false);
    expect([status(), reconnects, records]).toEqual([undefined, [], []]);
  });

  it.each([false, true])(
    'becomes a reconnect target once a peer lists it (joined another cluster first: %s)',
    (isOwnJoin) => {
      const { remembered, status, wake, reconnects, records, table } = dormant();
      for (const now of [0, 1]) remembered.reconcile(now, peerState(), [], isOwnJoin);
      expect(status()).toBe(isOwnJoin ? undefined : 'failed');
      remembered.reconcile(2, peerState(LISTS_WEB), [], false);
      wake(REAP_AT);
      expect([table.failed.size, remembered.isDormant('web'), reconnects.length, records]).toEqual([
        1,
        false,
        1,
        [['web', 'listed']],
      ]);
    },
  );

  it('stays dormant after a push/pull with this node itself', () => {
    const { remembered, swim } = dormant();
    swim.size = 1;
    remembered.reconcile(0, peerState(LISTS_WEB), [], true);
    expect(remembered.isDormant('web')).toBe(true);
  });

  it('stops being dormant after a member event about it', () => {
    const { remembered, table } = dormant();
    remembered.see(0, { type: 'user', name: 'web', ltime: 1, payload: null, coalesce: false });
    expect(remembered.isDormant('web')).toBe(true);
    remembered.see(0, { type: 'member-join', members: [...table.failed].map(infoOf) });
    expect(remembered.isDormant('web')).toBe(false);
  });
});
