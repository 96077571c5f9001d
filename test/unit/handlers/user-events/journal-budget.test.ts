import { describe, expect, it } from 'vitest';
import type { UserEvent } from '../../../../src/events/event.ts';
import { type Entries, listingsWithin } from '../../../../src/handlers/user-events/journal-budget.ts';
import { replay } from '../../../../src/handlers/user-events/journal-records.ts';

const HANDLERS = 10;
const eventOf = (name: string, ltime: number): UserEvent => ({
  type: 'user',
  name,
  ltime,
  payload: Buffer.from(`${ltime}`.padEnd(450, '\0')),
  coalesce: false,
});
const EVENTS = [eventOf('deploy', 1), ...Array.from({ length: 99 }, (_, at) => eventOf('purge', at + 2))];

/** The older half of the events is lost, and the newer half is unfinished. */
function rewritten(maxBytes: number) {
  let id = 0;
  const stateOf = ({ ltime }: UserEvent) => ({
    id: ++id,
    at: 0,
    ...(ltime <= 50 && { cause: 'dropped' as const }),
  });
  const lists = Array.from(
    { length: HANDLERS },
    (): Entries => new Map(EVENTS.map((event) => [event, stateOf(event)])),
  );
  const records = listingsWithin(maxBytes, lists).map((listing, at) => ({
    id: at,
    handler: `h${at}`,
    ...listing,
  }));
  expect(JSON.stringify(records).length).toBeLessThan(maxBytes);
  return records;
}

describe("the handlers' lists of lost events", () => {
  it('have only fields that 3.0.0 reads if they fit', () => {
    expect(new Set(rewritten(4_000_000).flatMap(Object.keys))).toEqual(new Set(['id', 'handler', 'added']));
  });

  it('stay complete if they fit with one copy of each event', () => {
    const lists = [...replay(rewritten(400_000), false).values()];
    expect(lists.map(({ losses }) => losses.map(({ event }) => event))).toEqual(Array(HANDLERS).fill(EVENTS));
    expect(lists[9]?.losses[0]?.event).toBe(lists[0]?.losses[0]?.event);
  });

  it.each([
    ['a crash', false, 100],
    ['a restart, which passes the unfinished events on', true, 50],
  ])('otherwise count the oldest events of each name after %s', (_title, isRestarted, total) => {
    const later = { id: 99, handler: 'h9', unlisted: [{ name: 'other', count: 1 }] };
    const { losses = [], unlisted } = replay([...rewritten(100_000), later], isRestarted).get('h9') ?? {};
    const times = losses.map(({ event }) => event.ltime);
    expect([times.includes(1), times.includes(2), times.includes(100)]).toEqual([true, false, !isRestarted]);
    expect(unlisted).toEqual(
      new Map([
        ['other', 1],
        ['purge', total - losses.length],
      ]),
    );
  });
});
