import { expect, it } from 'vitest';
import { hashEvent } from '../../../../src/serf/events/digest.ts';
import { MAX_MISSED_EVENTS, MAX_SYNC_WAIT_MS } from '../../../../src/serf/events/missed.ts';
import { EventPipeline } from '../../../../src/serf/events/pipeline.ts';
import { UserEvents } from '../../../../src/serf/events/user-events.ts';
import {
  hashName,
  lastEventsLine,
  lastEventsOf,
  MAX_LAST_EVENTS,
} from '../../../../src/serf/snapshot/last-events.ts';
import { Recorder } from '../../../../src/serf/snapshot/recorder.ts';
import {
  MAX_SNAPSHOT_LINE_BYTES,
  restoredConfigOf,
  Snapshot,
} from '../../../../src/serf/snapshot/snapshot.ts';
import { bench, userEventsOn } from '../../../support/machines/serf-parts.ts';

const STOPPED = { isAfterLeave: true, eventMinTime: 5, peerStore: { initial: [{ name: 'lb' }] } };

/** A node that has handled the events before the time 5. */
function node(config: object = STOPPED) {
  const on = bench(config);
  const events = userEventsOn(on);
  const receive = (ltime: number, more = {}) =>
    events.receive(10_000, { ltime, name: 'deploy', payload: null, coalesce: false, ...more });
  /** Merges the state of a peer that remembers the events of these times, as a join without replay does. */
  const join = (clock: number, times: number[], name = 'lb') => {
    const slots = times.map((ltime) => ({ ltime, events: [{}] }));
    const peer = { eventLTime: clock, events: slots, statusLTimes: new Map([[name, 1]]) };
    events.missed.syncing(10_000, peer, events.minTime);
    events.ignoreBefore(clock);
    for (const ltime of times) receive(ltime);
  };
  const taken = () => events.missed.take().map(({ ltime, stale }) => (stale ? `${ltime} stale` : `${ltime}`));
  return { on, events, receive, join, taken };
}

it('collects the events of a stop once, marks all but the newest as stale, and publishes none', () => {
  const { on, join, taken } = node();
  join(8, [4, 5, 6, 7]);
  expect(taken()).toEqual(['5 stale', '6 stale', '7']);
  join(8, [4, 5, 6, 7]);
  expect([taken(), on.events, on.log]).toEqual([[], [], []]);
});

it('marks all but one of the missed events with the same name and time as stale', () => {
  const { events, receive, join } = node();
  join(6, []);
  for (const text of ['v8', 'v10', 'v9']) receive(5, { payload: Buffer.from(text) });
  const newest = events.missed.take().filter(({ stale }) => !stale);
  expect(newest.map(({ payload }) => String(payload))).toEqual(['v10']);
});

it('omits an event that gossip has delivered before the join', () => {
  const { receive, join, taken } = node();
  receive(6, { name: 'deploy' });
  join(7, [5, 6]);
  expect(taken()).toEqual(['5']);
});

it('collects an event that only a later peer has, but none from a later join with another cluster', () => {
  const { join, taken } = node();
  join(5, []);
  join(6, [5]);
  join(9, [6, 7, 8], 'stranger');
  expect(taken()).toEqual(['5']);
});

it('collects on a new host only the events after its start that a later join ignores', () => {
  const { events, receive, join, taken } = node({ effects: { wallClock: () => 0 } });
  events.cutoff.start(0);
  join(1, [], 'me');
  join(4, [], 'me');
  for (const [at, ageSeconds] of [60, undefined, 5].entries()) receive(at + 1, { ageSeconds });
  expect(taken()).toEqual(['3']);
});

it('collects an event that is skipped for its age', () => {
  const { events, receive, taken } = node({ ...STOPPED, effects: { wallClock: () => 0 } });
  events.cutoff.start(0);
  receive(5, { ageSeconds: 60 });
  expect(taken()).toEqual(['5']);
});

it.each([
  ['a new host', {}, 'lb'],
  ['a host that has left', { ...STOPPED, peerStore: { initial: [] } }, 'lb'],
  ['a host that has lost its snapshot', { peerStore: STOPPED.peerStore }, 'lb'],
  ['a host that joins another cluster', STOPPED, 'stranger'],
])('collects and logs nothing on %s', (_, config, peer) => {
  const { on, join, taken } = node(config);
  join(9, [7, 8], peer);
  expect([taken(), on.log]).toEqual([[], []]);
});

it('does not take a cluster for its own because a live member there has its name', () => {
  const { events, receive, taken } = node();
  const slots = [{ ltime: 7, events: [{}] }];
  const namesake = { state: 0, facts: { name: 'me', address: { ip: '192.0.2.99', port: 7946 } } };
  const peer = { eventLTime: 8, events: slots, statusLTimes: new Map([['me', 1]]) };
  events.missed.syncing(10_000, peer, events.minTime, [namesake]);
  events.ignoreBefore(8);
  receive(7);
  expect(taken()).toEqual([]);
});

/** Starts a node whose previous run has received one event at each time up to 4, and has then written these lines. */
function afterStop(linesOf = (line: string) => [line]) {
  const before = node({});
  for (const ltime of [1, 2, 3, 4]) before.receive(ltime);
  const lines = [];
  const config = { ...STOPPED, recordSnapshot: true, lastTimes: { member: 0, event: 4, query: 0 } };
  const effects = { record: (line) => lines.push(line) };
  new Recorder({ config, effects, clocks: before.on.context.clocks }, new Map()).stop(before.events);
  const snapshot = new Snapshot(false);
  for (const line of ['event-clock: 4', ...linesOf(lines.at(-1))]) snapshot.apply(line);
  const after = node({ ...STOPPED, lastEvents: restoredConfigOf(snapshot, 0).lastEvents });
  after.join(5, [1, 2, 3, 4]);
  after.receive(2, { name: 'purge' });
  for (const ltime of [3, 4]) after.receive(ltime, { payload: Buffer.from('twin') });
  return after;
}

it("collects another sender's event that shares its time with one from before the stop", () => {
  expect(afterStop().taken()).toEqual(['2', '3 stale', '4']);
});

it.each([
  ['a later run has handled events', (line) => [line, 'event-clock: 4']],
  ['the record of the last events is cut off', (line) => [line.split(' ').slice(0, -2).join(' ')]],
])('collects nothing from before the stop if %s', (_, linesOf) => {
  expect(afterStop(linesOf).taken()).toEqual([]);
});

it('records only whole Lamport times of the last events, within the length of a snapshot line', () => {
  const events = ['a', 'b', 'c'].map((name) => ({ name, payload: null }));
  const line = lastEventsLine({ accountedFrom: 0, at: () => events }, 1_000);
  expect(line).toContain(`: ${1_000 - Math.floor(MAX_LAST_EVENTS / 3)} 0:`);
  const longest = lastEventsLine({ accountedFrom: 0, at: () => events.slice(2) }, 2 ** 48);
  expect(longest.length).toBeLessThan(MAX_SNAPSHOT_LINE_BYTES);
});

it('passes on the events from before its start only if it is a returning member', () => {
  const passedOn = [STOPPED, {}].map((config) => {
    const { events, join } = node(config);
    join(7, [4, 5, 6]);
    return events.slots(10_000).map(({ ltime }) => ltime);
  });
  expect(passedOn).toEqual([[4, 5, 6], []]);
});

it.each([
  ['has met no peer', () => {}, ['3 stale', '5 stale', '6']],
  ['has met only a peer that lacks it', ({ join }) => join(7, [6]), ['3 stale', '5 stale']],
])('still collects an event after a short run that %s', (_, run, expected) => {
  const received = (ltime: number) => ({
    ltime,
    hash: hashEvent(ltime, { name: 'deploy', payload: null }),
    nameHash: hashName('deploy'),
  });
  const lastEvents = { from: 2, events: [2, 4].map(received) };
  const short = node({ ...STOPPED, lastEvents });
  run(short);
  const end = short.events.minTime;
  const line = lastEventsLine(short.events, end, lastEvents);
  const next = node({ ...STOPPED, eventMinTime: end, lastEvents: lastEventsOf(line) });
  next.join(7, [2, 3, 4, 5, 6]);
  expect(next.taken()).toEqual(expected);
});

it('leaves gossip to its first state sync, but not for long, and not on a new host', () => {
  const [waiting, synced, fresh] = [node(), node(), node({})];
  synced.join(5, []);
  const leaves = [0, MAX_SYNC_WAIT_MS - 1, MAX_SYNC_WAIT_MS].map((now) =>
    waiting.events.missed.leavesToSync(now),
  );
  expect(leaves).toEqual([true, true, false]);
  expect([synced, fresh].map(({ events }) => events.missed.leavesToSync(0))).toEqual([false, false]);
});

it('collects a limited number of events', () => {
  const { events, taken } = node();
  for (let at = 0; at <= MAX_MISSED_EVENTS; at += 1)
    events.missed.skipped({ ltime: 5 + at, name: 'a', payload: null, coalesce: false }, 0);
  expect(taken()).toHaveLength(MAX_MISSED_EVENTS);
});

it('marks an event as stale if a push/pull brings a newer one that will be delivered', () => {
  const { on, events } = node({ isReturning: true });
  events.markOvertaken(0, [{ ltime: 2, events: [{ name: 'deploy', payload: null }] }]);
  expect([1, 2].map((ltime) => on.pipeline.stale.isStale('deploy', ltime))).toEqual([true, false]);
});

it.each([
  ['alive', [1, 2, 3]],
  ['leaving', [1, 2]],
])('shows the snapshot no event behind a gap while the node is %s', (state, atLast) => {
  const { context, queues } = bench({ peerStore: STOPPED.peerStore, effects: { publish: () => undefined } });
  const seen = [];
  const pipeline = new EventPipeline(
    context,
    [{ see: (_now, { ltime }) => seen.push(ltime) }],
    () => undefined,
  );
  const events = new UserEvents(context, queues, pipeline, {
    synced: () => undefined,
    seen: () => undefined,
    eventNames: () => undefined,
  });
  const receive = (ltime: number) => events.receive(0, { ltime, name: 'a', payload: null, coalesce: false });
  context.state = state;
  for (const ltime of [1, 3]) receive(ltime);
  expect(seen).toEqual([1]);
  receive(2);
  expect(seen).toEqual(atLast);
});

it.each([
  ['a saved peer at its address', '10.0.0.1', false, ['5']],
  ['only a namesake of a saved peer', '10.9.9.9', false, []],
  ['a saved peer that has moved, and this host as stopped', '10.9.9.9', true, ['5']],
])('decides whose past it collects if the cluster lists %s', (_, ip, listsSelf, times) => {
  const saved = { name: 'lb', address: { ip: '10.0.0.1', port: 7946 } };
  const { on, events, receive, taken } = node({ ...STOPPED, peerStore: { initial: [saved] } });
  const departures = listsSelf ? [{ node: on.context.self }] : [];
  const peer = { eventLTime: 6, events: [], statusLTimes: new Map([['lb', 1]]), departures };
  const members = [{ facts: { ...saved, address: { ip, port: 7946 } }, state: 0 }];
  events.missed.syncing(10_000, peer, events.minTime, members);
  events.ignoreBefore(6);
  receive(5);
  expect(taken()).toEqual(times);
});
