import { describe, expect, it } from 'vitest';
import { MAX_FORGOTTEN_NAMES } from '../../../../src/serf/events/forgotten.ts';
import { UserEvents } from '../../../../src/serf/events/user-events.ts';
import { Recorder } from '../../../../src/serf/snapshot/recorder.ts';
import { restoredConfigOf, Snapshot } from '../../../../src/serf/snapshot/snapshot.ts';
import { bench, userEventsOn } from '../../../support/machines/serf-parts.ts';

const NOW = 100_000;
const STOPPED = { isAfterLeave: true, eventMinTime: 5, peerStore: { initial: [{ name: 'lb' }] } };
const flush = (ltime: number, ageSeconds = 200) => ({ name: 'flush', ltime, ageSeconds });

/** A node that started at the time 0. By default, it has handled the events before the Lamport time 5. */
function node(config: object = STOPPED) {
  const on = bench({ ...config, effects: { wallClock: () => 1_000_000 } });
  const events = userEventsOn(on);
  events.cutoff.start(0);
  events.gaps.start(0);
  const receive = (ltime: number, name = 'flush') =>
    events.receive(NOW, { ltime, name, payload: null, coalesce: false });
  /** Merges a peer's table, and returns the times of the gaps. */
  const sync = (forgotten, more = {}) => {
    const peer = { eventLTime: 1_000, events: [], statusLTimes: new Map([['me', 1]]), forgotten, ...more };
    events.missed.syncing(NOW, peer, undefined);
    return events.gaps.take().map(({ ltime }) => ltime);
  };
  return { on, events, receive, sync };
}

describe("an entry in a peer's table", () => {
  it('proves a gap once, and is passed on', () => {
    const { events, sync } = node();
    expect([sync([flush(5)]), sync([flush(5)]), sync([flush(9)])]).toEqual([[5], [], [9]]);
    expect(events.forgotten(NOW)).toEqual([flush(9)]);
  });

  it.each([
    ['is from before the stop', [flush(4)], {}],
    ['is an event that the peer still offers', [flush(5)], { events: [{ ltime: 5, events: [flush(5)] }] }],
    ["is ahead of the peer's own clock", [flush(1_000)], {}],
    ['comes from another cluster', [flush(5)], { statusLTimes: new Map() }],
  ])('proves nothing if it %s', (_, table, more) => {
    expect(node().sync(table, more)).toEqual([]);
  });

  it('proves nothing if the node has received the event, even long ago', () => {
    const { receive, sync } = node();
    receive(5);
    expect(sync([flush(5)])).toEqual([]);
    for (let ltime = 6; ltime < 3_000; ltime += 1) receive(ltime, ltime === 6 ? 'flush' : `name ${ltime}`);
    expect(sync([flush(6)])).toEqual([]);
  });

  it('proves a gap on a new host only if the event is from after its start and its first join', () => {
    const { sync } = node({});
    expect(sync([flush(2, 0)], { eventLTime: 3 })).toEqual([]);
    expect([sync([flush(7, 101)]), sync([flush(8, 99)])]).toEqual([[], [8]]);
  });

  it.each([
    ['after', 99, [1]],
    ['before', 101, []],
  ])("judges a cluster's first event by its age, if it was sent %s the start", (_, ageSeconds, gaps) => {
    const { sync } = node({});
    sync([], { eventLTime: 1 });
    expect(sync([flush(1, ageSeconds)], { eventLTime: 2 })).toEqual(gaps);
  });
});

it('shares only the names that have left the push/pull, and a limited number of them', () => {
  const { events, receive } = node({});
  for (let ltime = 1; ltime <= 512; ltime += 1) receive(ltime, `name ${ltime}`);
  expect(events.forgotten(NOW)).toBeUndefined();
  for (let ltime = 513; ltime <= 612; ltime += 1) receive(ltime, 'tick');
  const times = events.forgotten(NOW).map(({ ltime }) => ltime);
  expect([times.length, Math.max(...times)]).toEqual([MAX_FORGOTTEN_NAMES, 100]);
});

it('keeps sharing a forgotten event if a reboot has saved the name of a later one that still exists', () => {
  const eventNames = [{ name: 'flush', ltime: 4, sentSeconds: 900 }];
  const [rebooted, other] = [node({ ...STOPPED, eventNames }), node({ ...STOPPED, eventMinTime: 3 })];
  const shared = ({ events }) => events.forgotten(NOW).map(({ ltime }) => ltime);
  other.sync([flush(2)]);
  other.receive(4);
  other.sync(rebooted.events.forgotten(NOW));
  expect([shared(rebooted), shared(other)]).toEqual([[4], [2]]);
  rebooted.sync(other.events.forgotten(NOW));
  rebooted.receive(4);
  expect(shared(rebooted)).toEqual([2]);
});

describe('the snapshot', () => {
  function restored(config: object, record: (recorder: Recorder) => void) {
    const snapshot = new Snapshot(false);
    const effects = { record: (line) => snapshot.apply(line), wallClock: () => 990_000 };
    record(new Recorder({ config: { recordSnapshot: true, ...config }, effects }, new Map()));
    const compacted = new Snapshot(false);
    for (const line of snapshot.lines()) compacted.apply(line);
    return restoredConfigOf(compacted, 0);
  }

  it.each([
    ['keeps the names and ages through a stop', true, [{ name: 'a name', ltime: 1, ageSeconds: 10 }]],
    ['has no names after reeve leave', false, undefined],
  ])('%s', (_, willReturn, expected) => {
    const before = node({});
    before.receive(1, 'a name');
    const { eventNames } = restored({ peerStore: { willReturn } }, (recorder) =>
      recorder.eventNames(NOW, before.events.newestByName()),
    );
    expect(node({ eventNames }).events.forgotten(0)).toEqual(expected);
  });

  it("keeps each name's newest event through a crash", () => {
    const { eventNames } = restored({ peerStore: { willReturn: true } }, (recorder) => {
      const { context, queues, pipeline } = bench();
      const events = new UserEvents(context, queues, pipeline, recorder);
      const message = { name: 'flush', payload: Buffer.from('secret'), coalesce: false, ageSeconds: 5 };
      for (const ltime of [1, 3, 2]) events.receive(NOW, { ...message, ltime });
    });
    expect(node({ eventNames }).events.forgotten(0)).toEqual([flush(3, 15)]);
  });

  it('keeps the boot', () => {
    expect(restored({ bootId: 'b 1' }, (recorder) => recorder.boot()).lastBootId).toBe('b 1');
  });
});
