import { describe, expect, test, vi } from 'vitest';
import { Coalescer } from '../../../src/events/coalesce.ts';
import { MAX_IDLE_BURSTS } from '../../../src/events/coalesce-windows.ts';
import { query, user } from './samples.ts';

type Arrival = readonly [at: number, name: string, ltime: number, coalesce?: boolean];

const CONFIG = {
  coalescePeriodMs: 0,
  quiescentPeriodMs: 0,
  userCoalescePeriodMs: 3000,
  userQuiescentPeriodMs: 1000,
  userEventHoldMs: 100,
};

/** Feeds the arrivals to a coalescer, fires its timer on time, and returns each delivery as `TIME NAME LTIME`. */
function deliveries(userEventHoldMs: number, arrivals: readonly Arrival[]): string[] {
  const out: string[] = [];
  let now = 0;
  const coalescer = new Coalescer(
    { ...CONFIG, userEventHoldMs },
    (event) => void (event.type === 'user' && out.push(`${now} ${event.name} ${event.ltime}`)),
  );
  const runUntil = (end: number): void => {
    while (coalescer.nextDeadline() < end) {
      now = coalescer.nextDeadline();
      coalescer.tick(now);
    }
    now = end;
  };
  for (const [at, name, ltime, coalesce = true] of arrivals) {
    runUntil(at);
    coalescer.accept(at, user(name, ltime, { coalesce }));
  }
  runUntil(Number.POSITIVE_INFINITY);
  return out;
}

/** Returns events named `a` that arrive at `times`, with increasing Lamport times. */
const burst = (...times: number[]): Arrival[] => times.map((at, i) => [at, 'a', i + 1]);

describe('with a hold of 100 ms', () => {
  test.each([
    ['a lone event waits only for the hold', burst(0), ['100 a 1']],
    ['a tight burst is delivered once', burst(0, 50, 300), ['1300 a 3']],
    [
      'a burst that straddles the hold ends with its newest event',
      burst(0, 200, 400),
      ['100 a 1', '1400 a 3'],
    ],
    ['an event after a quiet second waits only for the hold', burst(0, 1000), ['100 a 1', '1100 a 2']],
    [
      'a long burst is delivered once per period',
      burst(0, 800, 1600, 2400, 3200, 4000),
      ['100 a 1', '3000 a 4', '5000 a 6'],
    ],
    [
      'an event at the end of a period starts the next period',
      burst(0, 800, 1600, 2400, 3000),
      ['100 a 1', '3000 a 4', '4000 a 5'],
    ],
  ])('%s', (_, arrivals, expected) => {
    expect(deliveries(100, arrivals)).toEqual(expected);
  });

  test('a burst of one name neither delays another name nor is overtaken by it', () => {
    expect(deliveries(100, [...burst(0, 10), [20, 'b', 3], [70, 'c', 4]])).toEqual([
      '120 a 2',
      '120 b 3',
      '170 c 4',
    ]);
  });

  test('events with other names release a burst early only once, and then wait until its event is replaced', () => {
    const arrivals = [0, 1, 2, 3, 4].flatMap((i): Arrival[] => [
      [300 * i, `app${i}`, 2 * i + 1],
      [300 * i + 150, 'restart', 2 * i + 2],
    ]);
    expect(deliveries(100, arrivals)).toEqual([
      '100 app0 1',
      '250 restart 2',
      '400 app1 3',
      '700 restart 4',
      '700 app2 5',
      '1050 app3 7',
      '1350 app4 9',
      '2350 restart 10',
    ]);
  });

  test('an event that waits for a burst is released at the end of the window', () => {
    const arrivals: Arrival[] = [...burst(0, 200), [300, 'b', 3], [500, 'a', 4], [600, 'c', 5]];
    expect(deliveries(100, arrivals).slice(-2)).toEqual(['1600 a 4', '1600 c 5']);
  });

  test.each([
    [7, ['1500 a 6', '1500 b 7', '1500 c 8']],
    [6, ['600 b 6', '1500 a 6', '1500 c 8']],
  ])('an event at time %i waits only for an older burst that has no release to spare', (time, expected) => {
    const both = (at: number, a: number, c: number): Arrival[] => [
      [at, 'a', a],
      [at, 'c', c],
    ];
    const arrivals: Arrival[] = [...both(0, 1, 2), ...both(200, 3, 4), [300, 'd', 5], ...both(500, 6, 8)];
    expect(deliveries(100, [...arrivals, [500, 'b', time]]).slice(-3)).toEqual(expected);
  });

  test.each([
    [[0], '6300 a 6200'],
    [[0, 1200, 1400], '7200 a 6200'],
  ])('a second lone event waits only if the previous window %j has used every release', (earlier, last) => {
    const named = (name: string, times: number[]) => times.map((at): Arrival => [at, name, at]);
    const arrivals = [...named('a', [...earlier, 5000, 6200]), ...named('b', [800, 5800])];
    arrivals.sort((a, b) => a[0] - b[0]);
    expect(deliveries(100, arrivals).at(-1)).toBe(last);
  });

  test('an older event during the hold makes the held event wait for the end of the burst', () => {
    const arrivals = [5, 3].map((time, i): Arrival => [50 * i, 'a', time]);
    expect(deliveries(100, arrivals)).toEqual(['1050 a 5']);
  });

  test('a dropped older event prolongs the burst', () => {
    const arrivals = [5, 3, 4].map((time, i): Arrival => [800 * i, 'a', time]);
    expect(deliveries(100, arrivals)).toEqual(['100 a 5']);
  });

  test.each([200, 500, 900, 1100])('a lone event does not wait for a heartbeat every %i ms', (gap) => {
    const lone = [1250, 4750, 8250, 11_750];
    const beats = Array.from({ length: 13_000 / gap }, (_, i): Arrival => [i * gap, 'beat', i * gap]);
    const arrivals = [...beats, ...lone.map((at): Arrival => [at, 'deploy', at])].sort((a, b) => a[0] - b[0]);
    const runs = deliveries(100, arrivals).filter((line) => line.includes('deploy'));
    expect(runs.map((line, i) => Number.parseInt(line, 10) - lone[i]! <= 100)).toEqual(lone.map(() => true));
  });

  test('an older event of the same burst does not follow the delivered event, but an event with an equal time does', () => {
    expect(
      deliveries(100, [
        [0, 'a', 5],
        [200, 'a', 3],
        [300, 'a', 4],
      ]),
    ).toEqual(['100 a 5']);
    expect(
      deliveries(100, [
        [0, 'a', 5],
        [200, 'a', 5],
      ]),
    ).toEqual(['100 a 5', '1200 a 5']);
  });

  test('an older event that arrives after the burst is delivered', () => {
    expect(
      deliveries(100, [
        [0, 'a', 5],
        [1000, 'a', 4],
      ]),
    ).toEqual(['100 a 5', '1100 a 4']);
  });

  test('an event that does not coalesce releases the held event first', () => {
    expect(
      deliveries(100, [
        [0, 'a', 1],
        [10, 'a', 2, false],
      ]),
    ).toEqual(['10 a 1', '10 a 2']);
  });

  test('an older event does not follow an event that was released early', () => {
    expect(
      deliveries(100, [
        [0, 'a', 5],
        [10, 'a', 6, false],
        [20, 'a', 4],
      ]),
    ).toEqual(['10 a 5', '10 a 6']);
  });

  test('an event that does not coalesce does not end the burst', () => {
    expect(
      deliveries(100, [
        [0, 'a', 5],
        [200, 'a', 6, false],
        [300, 'a', 4],
      ]),
    ).toEqual(['100 a 5', '200 a 6']);
  });

  test('events that are due together are delivered in order of Lamport time', () => {
    expect(
      deliveries(100, [
        [0, 'a', 2],
        [0, 'b', 1],
      ]),
    ).toEqual(['100 b 1', '100 a 2']);
  });

  test('the oldest burst is forgotten when too many names are remembered', () => {
    const others = Array.from({ length: MAX_IDLE_BURSTS }, (_, i): Arrival => [200, `n${i}`, 2]);
    expect(deliveries(100, [[0, 'a', 1], ...others, [400, 'a', 3]]).at(-1)).toBe('500 a 3');
  });
});

test('with a hold of 0, the first event of a burst does not wait', () => {
  expect(deliveries(0, burst(0, 10, 20))).toEqual(['0 a 1', '1020 a 3']);
});

test.each([1000, Infinity])('with a hold of %s, all names share one window, as in Serf', (hold) => {
  expect(
    deliveries(hold, [
      [0, 'a', 2],
      [900, 'b', 1],
      [2500, 'a', 3],
    ]),
  ).toEqual(['1900 b 1', '1900 a 2', '3500 a 3']);
});

test.each([
  ['the quiet period is 0', { userQuiescentPeriodMs: 0 }, [true]],
  ['the only event does not coalesce', {}, [false]],
  ['an event that does not coalesce follows a held event', {}, [true, false]],
])('all events are delivered at once, and no timer remains, if %s', (_, config, flags) => {
  const sink = vi.fn();
  const coalescer = new Coalescer({ ...CONFIG, ...config }, sink);
  const events = flags.map((coalesce, i) => user('a', i + 1, { coalesce }));
  for (const event of events) coalescer.accept(0, event);
  expect([sink.mock.calls.flat(), coalescer.nextDeadline()]).toEqual([events, Infinity]);
});

test('a query does not release a held event with the same name', () => {
  const sink = vi.fn();
  const coalescer = new Coalescer(CONFIG, sink);
  coalescer.accept(0, user('a', 1, { coalesce: true }));
  coalescer.accept(0, query('a'));
  expect(sink.mock.calls).toMatchObject([[{ type: 'query' }]]);
});

test.each([
  [100, ['1450 a 4', '1450 c 5', '1500 d 6', '1550 c 7']],
  [1000, ['2450 b 3', '2450 a 4', '2450 d 6', '2450 c 7']],
])("a waiting event is replaced after a quiet period only in Serf's mode (hold: %i ms)", (hold, expected) => {
  const waiting: Arrival[] = [...burst(0, 200), [300, 'b', 3], [450, 'c', 5], [450, 'a', 4]];
  expect(deliveries(hold, [...waiting, [1400, 'd', 6], [1450, 'c', 7]]).slice(-4)).toEqual(expected);
});
