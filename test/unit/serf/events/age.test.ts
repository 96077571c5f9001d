import { expect, it, vi } from 'vitest';
import { eventId } from '../../../../src/handlers/user-events/results/outcomes.ts';
import { serveOutcomes } from '../../../../src/handlers/user-events/results/reply.ts';
import { userEventLog } from '../../../../src/serf/events/receipts.ts';
import { UserEvents } from '../../../../src/serf/events/user-events.ts';
import { bench } from '../../../support/machines/serf-parts.ts';

/** A node that started at the time 0, and receives events 10 s later. */
function node(config = {}, wallMs = 10_000) {
  const state = { wall: 0, recorded: 0 };
  const on = bench({ ...config, effects: { wallClock: () => state.wall } });
  const events = new UserEvents(on.context, on.queues, on.pipeline, {
    synced: () => state.recorded++,
    seen: () => {},
    eventNames: () => {},
  });
  events.cutoff.start(0);
  state.wall = wallMs;
  const receive = (ageSeconds, ltime = 1) =>
    events.receive(10_000, { ltime, name: 'deploy', payload: null, coalesce: false, ageSeconds });
  return { on, state, events, receive };
}

it.each([
  ['skips an event from before its start', {}, 10_000, 11, false],
  ['delivers an event from the moment of its start', {}, 10_000, 10, true],
  ['delivers an event without an age', {}, 10_000, undefined, true],
  ['delivers an event from the time of its suspend', {}, 70_000, 60, true],
  ['delivers a new event after its wall clock was set back', {}, -70_000, 5, true],
  ['delivers an old event if it continues an earlier run', { isReturning: true }, 10_000, 60, true],
  ['delivers an old event with replay_on_join', { replaysOnJoin: true }, 10_000, 60, true],
])('a node %s', (_title, config, wallMs, age, isDelivered) => {
  const { on, receive } = node(config, wallMs);
  expect([receive(age), on.events.length > 0]).toEqual([isDelivered, isDelivered]);
});

it('remembers a skipped event for later copies, for event -wait and for the next start', () => {
  const { on, state, events, receive } = node();
  expect([receive(60), receive(undefined), state.recorded]).toEqual([false, false, 1]);
  expect(userEventLog(on.context, events, on.pipeline).receiptOf(1, 'deploy')).toBe('ignored');
});

it('lets event -wait wait for a new event with the time and name of a skipped one', () => {
  const { on, events, receive } = node();
  receive(60);
  const cluster = { userEventLog: userEventLog(on.context, events, on.pipeline) };
  const serve = vi.fn();
  const outcomes = { since: 0, get: () => undefined, evictedUntil: () => 0 };
  serveOutcomes(
    { clock: { now: () => 0 }, cluster, topics: { requests: () => ({ serve }) } },
    { outcomes, buffered: () => [], subscribers: () => ['handler'] },
  );
  const isFinal = (payload) => serve.mock.calls[0][1]('sender', eventId(1, 'deploy', payload)).outcome.final;
  expect([isFinal(null), isFinal(Buffer.from('new'))]).toEqual([true, false]);
});

it('logs one line for the skipped events, and none for their copies', () => {
  const { on, receive } = node();
  for (const now of [11_000, 12_000]) {
    for (const ltime of [1, 2]) receive(60, ltime);
    on.wake(now);
  }
  expect(on.texts()).toEqual(['Skipped 2 user events from before this agent started']);
});

it('passes an age on with its own time added and rounded down, also after a planned restart', () => {
  const [old, successor] = [node(), node()];
  old.receive(60);
  successor.events.markSeen(0, old.events.slots(12_999)[0]);
  expect(successor.events.slots(1_000)[0].events).toMatchObject([{ ageSeconds: 63 }]);
});

it('gives only its own new events no age until its first contact', () => {
  const { events, receive } = node();
  const ages = (now) => events.slots(now).map((slot) => slot.events[0].ageSeconds);
  events.markSeen(10_000, { ltime: 1, events: [{ name: 'restored', payload: null, ageSeconds: 30 }] });
  receive(5, 2);
  events.send(10_000, 'boot', null, false);
  expect(ages(20_000)).toEqual([40, 15, 0]);
  events.lone.metPeer(20_000);
  events.send(20_000, 'later', null, false);
  events.lone.metPeer(25_000);
  expect(ages(30_000)).toEqual([50, 25, 10, 10]);
});

it('ages its own event at once if a restart has restored its peers', () => {
  const { events } = node({ port: { members: { size: 2 } } });
  events.send(10_000, 'deploy', null, false);
  events.lone.metPeer(15_000);
  expect(events.slots(20_000)[0].events).toMatchObject([{ ageSeconds: 10 }]);
});

it('delivers an old event after a join with replay', () => {
  const { events, receive } = node();
  events.cutoff.lift();
  expect(receive(60)).toBe(true);
});

it('skips an old event whatever time the wall clock showed at the start', () => {
  const { state, events, receive } = node();
  state.wall = Date.UTC(2020, 0);
  events.cutoff.start(0);
  state.wall += 10_000;
  expect(receive(11)).toBe(false);
});

it('logs a single skipped event after a delay in which others can join its line', () => {
  const { on, receive } = node();
  receive(60);
  on.wake(10_000);
  expect(on.log).toEqual([]);
  on.wake(60_000);
  expect(on.log).toMatchObject([{ fields: { count: 1 } }]);
});

it('gives the own event of a lone node no age', () => {
  const { events } = node({ port: { members: { size: 1 } } });
  events.send(10_000, 'boot', null, false);
  expect(events.slots(20_000)[0].events).toMatchObject([{ ageSeconds: 0 }]);
});

const CRASHED = { isReturning: true, bootId: 'a', lastBootId: 'a' };
const REBOOTED = { ...CRASHED, bootId: 'b' };
const RESTARTED = { ...CRASHED, resume: {} };

it.each([
  ['from before a reboot', REBOOTED, 11, 'stopped'],
  ['from after a reboot', REBOOTED, 9, undefined],
  ['from before a start in an unrecorded boot', { ...CRASHED, lastBootId: undefined }, 11, 'stopped'],
  ['from before a restart in an unrecorded boot', { ...RESTARTED, lastBootId: undefined }, 11, undefined],
  ['from before a reboot and a restart', { ...REBOOTED, resume: {} }, 11, 'stopped'],
  ['from the crash of only the agent', CRASHED, 599, undefined],
  ['from ten minutes before the agent is back', CRASHED, 600, 'stopped'],
  ['from ten minutes before a restart', RESTARTED, 600, 'late'],
  ['that replay_on_join asks for', { ...REBOOTED, replaysOnJoin: true }, 600, undefined],
])('an event %s is marked accordingly', (_title, config, age, missed) => {
  const { on, receive } = node(config);
  receive(age);
  expect([on.events[0].missed, on.events[0].replayed]).toEqual([missed, missed && true]);
});

it('counts an event without an age as missed only in the first state sync after a reboot', () => {
  const isMissed = (config, isFirstSync) => node(config).events.cutoff.isMissed(10_000, 10_000, isFirstSync);
  expect([isMissed(REBOOTED, true), isMissed(REBOOTED, false), isMissed(CRASHED, true)]).toEqual([
    true,
    false,
    false,
  ]);
});

it('counts a late event as missed again if it was sent after a join with replay', () => {
  const { cutoff } = node(CRASHED).events;
  cutoff.lift(100_000);
  expect([100_000, 100_001].map((sentAt) => cutoff.isMissed(800_000, sentAt, false))).toEqual([false, true]);
  expect(cutoff.reasonFor(100_001)).toBe('late');
});
