import { expect, it, vi } from 'vitest';
import { ClockJumpGuard } from '../../../../src/serf/clocks/jump-guard.ts';
import { decodePushPull, encodePushPull, mergePushPull } from '../../../../src/serf/members/push-pull.ts';
import { type PushPullState, SerfType } from '../../../../src/serf/messages.ts';
import { facts, userEventsOn } from '../../../support/machines/serf-parts.ts';
import { CLOCK, departure, peerState, STOP, steppedNode, WEB } from './stepped-node.ts';

const FAR = 2n ** 64n - 9n;
const slot = (ltime: number | bigint) => ({ ltime, events: [{ name: `e${ltime}`, payload: null }] });

/** Merges the state into a node that lists `db` as alive and `web` as failed. */
function merged(state: Partial<PushPullState>, ignoreOld = false) {
  const node = steppedNode();
  const { context, statuses, table } = node;
  table.add(facts('db', 2), 'alive');
  table.add(WEB, 'failed');
  mergePushPull(
    0,
    peerState(state),
    { address: WEB.address, isAsked: true },
    {
      clocks: context.clocks,
      jumpGuard: new ClockJumpGuard(context, () => {}),
      statuses,
      userEvents: userEventsOn(node),
      ignoreOld,
      isNew: false,
      isUp: (name) => name === 'db',
    },
  );
  return node;
}

it('encodes the left members, and includes the departures only if there are any', () => {
  const node = steppedNode();
  const state = () =>
    decodePushPull(encodePushPull(0, node.context.clocks, node.statuses, userEventsOn(node)), vi.fn());
  expect(state()?.departures).toBeUndefined();
  node.leave(STOP);
  expect(state()).toMatchObject({
    ltime: CLOCK,
    statusLTimes: new Map(Object.entries({ me: 0, web: 10 })),
    leftMembers: ['web'],
    departures: [departure()],
  });
});

it.each([
  ['is empty', [], 'remote-state-empty'],
  ['has another type', [SerfType.leave], 'remote-state-type'],
  ['is truncated', [SerfType.pushPull, 0x81], expect.any(String)],
])('reports a state that %s', (_, bytes, code) => {
  const failed = vi.fn();
  expect(decodePushPull(Uint8Array.from(bytes), failed)).toBeUndefined();
  expect(failed.mock.calls).toEqual([[code, expect.any(String)]]);
});

it("advances the clocks to the peer's clocks", () => {
  const { member, event, query } = merged({ ltime: 30, eventLTime: 40, queryLTime: 50 }).context.clocks;
  expect([member.time, event.time, query.time]).toEqual([30, 40, 50]);
});

it("applies a peer's leave to a failed member, but not to a live member or a member that joins later", () => {
  const { table, statuses, departures, clock } = merged({
    leftMembers: ['web', 'db', 'late'],
    statusLTimes: new Map(Object.entries({ web: 10, db: 30 })),
    departures: [departure()],
  });
  statuses.joined(0, facts('late', 4));
  expect(
    [...table.values()].map(({ name, status, statusLTime }) => `${name} ${status} ${statusLTime}`),
  ).toEqual(['me alive 0', 'db alive 0', 'web left 11', 'late alive 0']);
  expect([departures.of('web'), clock.time]).toEqual(['stopped', 32]);
});

it('adopts a status time, and still accepts a leave intent with that time', () => {
  const { intent } = merged({ statusLTimes: new Map([['db', 10]]) });
  expect([9, 10].map((ltime) => intent({ node: 'db', ltime }))).toEqual([false, true]);
});

it('ignores and counts the times that are far ahead', () => {
  const { events, clock, counters } = merged({
    leftMembers: ['web'],
    statusLTimes: new Map(Object.entries({ web: FAR, db: FAR })),
    events: [slot(FAR)],
  });
  expect([events, clock.time, counters.get('drop:time-far-ahead')]).toEqual([[], CLOCK, 3]);
});

it.each([
  ['delivers missed user events in order', false, 9, ['e3', 'e5']],
  ['skips earlier user events on request', true, 9, []],
  ["skips no user event if the peer's clock is refused", true, FAR, ['e3', 'e5']],
])('%s', (_, ignoreOld, eventLTime, names) => {
  const { events } = merged({ eventLTime, events: [slot(5), null, slot(3)] }, ignoreOld);
  expect(events).toMatchObject(names.map((name) => ({ name, coalesce: false })));
});
