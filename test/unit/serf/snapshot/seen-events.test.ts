import { expect, it } from 'vitest';
import { MAX_SEEN_EVENTS, seenLine, seenLines } from '../../../../src/serf/snapshot/seen-events.ts';
import { isEventLine, Snapshot } from '../../../../src/serf/snapshot/snapshot.ts';

const event = (ltime: number) => ({ ltime, hash: 10 * ltime, nameHash: 7 });
const START = ['event-clock: 2', ...seenLines({ from: 1, events: [event(2)] })];

function snapshotOf(lines: readonly string[]): Snapshot {
  const snapshot = new Snapshot(false);
  for (const line of lines) snapshot.apply(line);
  return snapshot;
}

it('keeps the record through new and late events, and through a compaction', () => {
  const snapshot = snapshotOf([...START, seenLine(event(3)), 'event-clock: 3', seenLine(event(1))]);
  const expected = { from: 1, events: [1, 2, 3].map(event) };
  expect([snapshot.lastEvents, snapshotOf(snapshot.lines()).lastEvents]).toEqual([expected, expected]);
});

it.each([
  ['another release has advanced the clock', [...START, 'event-clock: 3']],
  ['its start is cut off', START.slice(0, -1)],
  ['a line is damaged', [...START, '# seen: 3 30']],
])('has no record if %s', (_, lines) => {
  expect(snapshotOf(lines).lastEvents).toBeUndefined();
});

it('drops the oldest events together with their times', () => {
  const events = Array.from({ length: 2 * MAX_SEEN_EVENTS }, (_, at) => event(at + 1));
  const { lastEvents } = snapshotOf(seenLines({ from: 1, events }));
  expect(lastEvents).toEqual({ from: MAX_SEEN_EVENTS + 1, events: events.slice(MAX_SEEN_EVENTS) });
});

it('writes the line of an event before its handlers run', () => {
  expect(isEventLine(seenLine(event(1)))).toBe(true);
});
