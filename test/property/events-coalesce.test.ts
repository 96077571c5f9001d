import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Coalescer } from '../../src/events/coalesce.ts';
import {
  type ClusterEvent,
  MEMBER_EVENT_TYPES,
  type MemberEventType,
  type UserEvent,
} from '../../src/events/event.ts';
import { member, user } from '../unit/events/samples.ts';

interface Step {
  readonly after: number;
  readonly name: string;
  readonly type: MemberEventType;
  readonly last: number;
  readonly tick: boolean;
}

const history = fc.array(
  fc.record<Step>({
    after: fc.integer({ min: 0, max: 1500 }),
    name: fc.constantFrom('a', 'b', 'c'),
    type: fc.constantFrom(...MEMBER_EVENT_TYPES),
    last: fc.integer({ min: 1, max: 250 }),
    tick: fc.boolean(),
  }),
  { maxLength: 60 },
);

interface Change {
  readonly type: MemberEventType;
  readonly address: number;
  readonly window: number;
}

/** Each member's transitions, in order. */
function perMember(events: readonly { window: number; event: ClusterEvent }[]): Map<string, Change[]> {
  const out = new Map<string, Change[]>();
  for (const { event, window } of events) {
    if (!('members' in event)) continue;
    for (const one of event.members) {
      const list = out.get(one.name) ?? [];
      list.push({ type: event.type, address: one.addr[3]!, window });
      out.set(one.name, list);
    }
  }
  return out;
}

/** The model: within one window, successive transitions of one type are the last of them; nothing else changes. */
function collapsed(changes: readonly Change[]): Change[] {
  return changes.filter((change, i) => {
    const next = changes[i + 1];
    return next === undefined || next.type !== change.type || next.window !== change.window;
  });
}

test('every member transition is emitted once, in order, and within the coalesce period', async () => {
  await fc.assert(
    fc.property(history, (steps) => {
      const taken: { window: number; event: ClusterEvent }[] = [];
      const given: { window: number; event: ClusterEvent }[] = [];
      let now = 0;
      let window = 0;
      let first: number | undefined;
      let quiet = 0;
      // When the window before this one ended: a change that comes alone after a quiet time is held for 20 ms.
      let ended: number | undefined;
      const endOf = (start: number): number => {
        const isAlone = ended !== undefined && start - ended >= 1000;
        return Math.min(start + (isAlone ? 20 : 3000), quiet + 1000);
      };
      const coalescer = new Coalescer(
        {
          coalescePeriodMs: 3000,
          quiescentPeriodMs: 1000,
          userCoalescePeriodMs: 0,
          userQuiescentPeriodMs: 0,
          userEventHoldMs: 0,
        },
        (event) => taken.push({ window, event }),
      );
      for (const step of steps) {
        now += step.after;
        if (step.tick) coalescer.tick(now);
        const event: ClusterEvent = {
          type: step.type,
          members: [member(step.name, { addr: Uint8Array.of(10, 0, 0, step.last) })],
        };
        const before = taken.length;
        coalescer.accept(now, event);
        const end = first === undefined ? Number.POSITIVE_INFINITY : endOf(first);
        if (now >= end) {
          ended = end;
          expect(taken.length).toBeGreaterThan(0);
          // What came out belongs to the window that has just ended.
          for (let i = before; i < taken.length; i += 1) expect(taken[i]!.window).toBe(window);
          window += 1;
          first = undefined;
        } else expect(taken.length).toBe(before);
        first ??= now;
        quiet = now;
        given.push({ window, event });
      }
      coalescer.flush(now);
      const strip = (changes: Change[]): unknown[] => changes.map(({ type, address }) => [type, address]);
      const out = perMember(taken);
      const wanted = perMember(given);
      expect([...out.keys()].sort()).toEqual([...wanted.keys()].sort());
      for (const [name, changes] of wanted) expect(strip(out.get(name)!)).toEqual(strip(collapsed(changes)));
    }),
    { numRuns: 300 },
  );
});

test('a flush never lists a member twice in one event, nor emits more events than transitions', async () => {
  await fc.assert(
    fc.property(history, (steps) => {
      const taken: ClusterEvent[] = [];
      const coalescer = new Coalescer(
        {
          coalescePeriodMs: 1e9,
          quiescentPeriodMs: 1e9,
          userCoalescePeriodMs: 0,
          userQuiescentPeriodMs: 0,
          userEventHoldMs: 0,
        },
        (event) => taken.push(event),
      );
      for (const { name, type } of steps) coalescer.accept(0, { type, members: [member(name)] });
      coalescer.flush(0);
      for (const event of taken) {
        const names = 'members' in event ? event.members.map((one) => one.name) : [];
        expect(new Set(names).size).toBe(names.length);
        expect([...names].sort()).toEqual(names);
      }
      expect(taken.length).toBeLessThanOrEqual(steps.length);
    }),
    { numRuns: 200 },
  );
});

test('user events keep their order per name, those that do not coalesce are never lost', async () => {
  const events = fc.array(
    fc.record({
      name: fc.constantFrom('x', 'y'),
      coalesce: fc.boolean(),
      after: fc.integer({ min: 0, max: 800 }),
    }),
    { maxLength: 50 },
  );
  await fc.assert(
    fc.property(events, fc.constantFrom(0, 100, 1000), (steps, userEventHoldMs) => {
      const taken: UserEvent[] = [];
      const coalescer = new Coalescer(
        {
          coalescePeriodMs: 0,
          quiescentPeriodMs: 0,
          userCoalescePeriodMs: 3000,
          userQuiescentPeriodMs: 1000,
          userEventHoldMs,
        },
        (event) => {
          if (event.type === 'user') taken.push(event);
        },
      );
      let now = 0;
      const given = steps.map((step, i) => user(step.name, i + 1, { coalesce: step.coalesce }));
      given.forEach((event, i) => {
        now += steps[i]!.after;
        coalescer.accept(now, event);
      });
      coalescer.flush(now);
      for (const name of ['x', 'y']) {
        const out = taken.filter((event) => event.name === name).map((event) => Number(event.ltime));
        expect(out).toEqual([...new Set(out)].sort((a, b) => a - b));
        const mine = given.filter((event) => event.name === name);
        for (const event of mine) if (!event.coalesce) expect(out).toContain(event.ltime);
        if (mine.length > 0) expect(out.at(-1)).toBe(mine.at(-1)!.ltime);
      }
    }),
    { numRuns: 300 },
  );
});

/** How often Serf delivers each name: once per window, which all names share. */
function runsInSerf(arrivals: readonly { at: number; name: string }[]): Map<string, number> {
  const windows = new Map<string, Set<number>>();
  let start = 0;
  let end = 0;
  for (const { at, name } of arrivals) {
    if (at >= end) start = at;
    end = Math.min(start + 3000, at + 1000);
    windows.set(name, (windows.get(name) ?? new Set<number>()).add(start));
  }
  return new Map([...windows].map(([name, starts]) => [name, starts.size]));
}

test('events stay in order, none before a pause is lost, and a name without pauses runs at most twice as often as in Serf, plus once', async () => {
  const bursts = fc.array(
    fc.record({
      name: fc.constantFrom('x', 'y', 'z', undefined),
      start: fc.nat(6000),
      gap: fc.nat(1500),
      length: fc.integer({ min: 1, max: 30 }),
    }),
    { maxLength: 6 },
  );
  await fc.assert(
    fc.property(bursts, fc.constantFrom(0, 100, 1000), (drawn, userEventHoldMs) => {
      const arrivals = drawn
        .flatMap(({ name, start, gap, length }) =>
          Array.from({ length }, (_, i) => ({ at: start + i * gap, name: name ?? `app${i}` })),
        )
        .sort((a, b) => a.at - b.at);
      const runs: { at: number; name: string; index: number }[] = [];
      let now = 0;
      const coalescer = new Coalescer(
        {
          coalescePeriodMs: 0,
          quiescentPeriodMs: 0,
          userCoalescePeriodMs: 3000,
          userQuiescentPeriodMs: 1000,
          userEventHoldMs,
        },
        (event) => {
          if (event.type === 'user') runs.push({ at: now, name: event.name, index: Number(event.ltime) });
        },
      );
      const runUntil = (end: number): void => {
        while (coalescer.nextDeadline() < end) {
          expect(coalescer.nextDeadline()).toBeGreaterThan(now - 1);
          now = coalescer.nextDeadline();
          coalescer.tick(now);
        }
        now = end;
      };
      arrivals.forEach(({ at, name }, index) => {
        runUntil(at);
        coalescer.accept(at, user(name, index, { coalesce: true }));
      });
      runUntil(Number.POSITIVE_INFINITY);

      expect(runs).toEqual(runs.toSorted((a, b) => a.index - b.index));
      const isLate = ({ at, name }: (typeof arrivals)[number], index: number): boolean =>
        !runs.some((run) => run.name === name && run.index >= index && run.at <= at + 3000);
      expect(arrivals.filter(isLate)).toEqual([]);
      const beforePause = arrivals.flatMap(({ at, name }, index) => {
        const next = arrivals.find((other, i) => i > index && other.name === name);
        return userEventHoldMs < 1000 && next !== undefined && next.at - at >= 1000 ? { name, index } : [];
      });
      expect(beforePause.filter(({ index }) => !runs.some((run) => run.index === index))).toEqual([]);
      for (const [name, inSerf] of runsInSerf(arrivals)) {
        if (beforePause.some((paced) => paced.name === name)) continue;
        const limit = userEventHoldMs === 1000 ? inSerf : 2 * inSerf + 1;
        expect(runs.filter((run) => run.name === name).length).toBeLessThanOrEqual(limit);
      }
    }),
    { numRuns: 500 },
  );
});
