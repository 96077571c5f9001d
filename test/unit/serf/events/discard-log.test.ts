import { expect, it } from 'vitest';
import { MAX_REPORTED_NAMES } from '../../../../src/serf/events/discard-log.ts';
import { EventPipeline } from '../../../../src/serf/events/pipeline.ts';
import { bench } from '../../../support/machines/serf-parts.ts';
import { user } from '../../events/samples.ts';

function node(userEventHoldMs = 100) {
  const delivered = [];
  const effects = { publish: ({ payload }) => delivered.push(String(payload)) };
  const on = bench({ userCoalescePeriodMs: 3_000, userQuiescentPeriodMs: 1_000, userEventHoldMs, effects });
  const pipeline = new EventPipeline(on.context, [], () => {});
  // The events have arbitrary times, and must reach the coalescer as they arrive.
  pipeline.order.giveUpBefore(0, Number.MAX_SAFE_INTEGER);
  const receive = (now, ltime, text, name = 'report') =>
    pipeline.accept(now, user(name, ltime, { payload: Buffer.from(text) }));
  const countsAt = (now) => {
    pipeline.tick(now);
    on.wake(now);
    return on.log.splice(0).map(({ fields }) => fields.count);
  };
  return { on, delivered, receive, countsAt };
}

// Each event is written as its Lamport time and its payload.
it.each([
  ['held events that are replaced', 100, 10, '1a 2b 3c', 'c', [2]],
  ['simultaneous events that are replaced', 100, 10, '1a 1b 1c 2c', 'c', [2]],
  ['an event that is older than the held one', 100, 10, '2b 1a', 'b', [1]],
  ['events that are older than a delivered one', 100, 200, '3c 1a 2c', 'c', [1]],
  ["events that are replaced with Serf's timing", 1_000, 200, '2b 1a 3c', 'c', [2]],
  ['no event with the delivered payload', 100, 10, '2a 1a 3a', 'a', []],
  ['no event that is delivered', 100, 200, '1a 2b 2c', 'abc', []],
])('counts %s', (_title, holdMs, gapMs, events, payloads, counts) => {
  const { delivered, receive, countsAt } = node(holdMs);
  for (const [i, [ltime, text]] of events.split(' ').entries()) receive(i * gapMs, Number(ltime), text);
  expect([countsAt(5_000), delivered.join('')]).toEqual([counts, payloads]);
});

it('logs the name and the count at INFO, without a payload', () => {
  const { on, receive } = node();
  for (const ltime of [1, 2, 3]) receive(0, ltime, `secret${ltime}`);
  on.wake(3_000);
  expect(on.log).toMatchObject([{ level: 'INFO', text: expect.stringContaining("2 user events 'report'") }]);
  expect(JSON.stringify(on.log)).not.toContain('secret');
});

it('logs once a minute while events are discarded, and then stops', () => {
  const { receive, countsAt } = node();
  const burst = (now) => {
    for (const i of [1, 2]) receive(now, now + i, `host${i}`);
    return countsAt(now + 3_000);
  };
  expect([0, 10_000, 20_000].map(burst)).toEqual([[1], [], []]);
  expect([63_000, 200_000].map(countsAt)).toEqual([[2], []]);
  expect(burst(300_000)).toEqual([1]);
});

it('limits the names in one report, and counts the other events', () => {
  const { on, receive, countsAt } = node();
  for (let i = 0; i <= MAX_REPORTED_NAMES; i += 1)
    for (const ltime of [1, 2]) receive(0, ltime, `host${ltime}`, `name${i}`);
  expect(countsAt(3_000)).toHaveLength(MAX_REPORTED_NAMES);
  expect(on.counters.values.get('coalescing-unreported')).toBe(1);
});

it('reports a burst in one line, and keeps the interval after that line', () => {
  const { receive, countsAt } = node();
  for (const ltime of [1, 2]) receive(0, ltime, `host${ltime}`);
  expect(countsAt(500)).toEqual([]);
  receive(500, 1, 'late');
  expect(countsAt(3_000)).toEqual([2]);
  for (const ltime of [3, 4]) receive(3_200, ltime, `host${ltime}`);
  expect([10_000, 63_000].map(countsAt)).toEqual([[], [1]]);
});
