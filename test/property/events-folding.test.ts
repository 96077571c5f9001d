import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { compareTimes } from '../../src/base/lamport-time.ts';
import { compareEvents } from '../../src/events/coalesce-users.ts';
import type { ClusterEvent, MemberInfo, UserEvent } from '../../src/events/event.ts';
import { ClockJumpGuard } from '../../src/serf/clocks/jump-guard.ts';
import { SERF_DEFAULTS } from '../../src/serf/config.ts';
import { EventPipeline } from '../../src/serf/events/pipeline.ts';
import { mergePushPull } from '../../src/serf/members/push-pull.ts';
import { bench, facts, statusesOn, userEventsOn } from '../support/machines/serf-parts.ts';

const PERIOD_MS = 3_000;
const QUIET_MS = 1_000;
const REAP_MS = 20_000;
const NAMES = ['a', 'b', 'c'] as const;

/** One thing that happens to a node's idea of the cluster. */
interface Step {
  readonly after: number;
  readonly what: 'join' | 'update' | 'gone' | 'leave' | 'prune' | 'return' | 'reap' | 'tick' | 'user';
  readonly name: (typeof NAMES)[number];
  readonly host: number;
  readonly role: string;
}

const step: fc.Arbitrary<Step> = fc.record({
  // Mostly within one window, now and then long enough to be reaped.
  after: fc.oneof({ weight: 8, arbitrary: fc.integer({ min: 0, max: 900 }) }, fc.constantFrom(4_000, 30_000)),
  what: fc.constantFrom(
    'join',
    'join',
    'update',
    'gone',
    'gone',
    'leave',
    'prune',
    'return',
    'reap',
    'tick',
    'user',
  ),
  name: fc.constantFrom(...NAMES),
  host: fc.integer({ min: 1, max: 4 }),
  role: fc.constantFrom('db', 'web', 'lb'),
});

interface Known {
  readonly status: 'alive' | 'left' | 'failed';
  readonly host: number | undefined;
  readonly role: string | undefined;
}

const knownOf = (info: MemberInfo, status: Known['status']): Known => ({
  status,
  host: info.addr[3],
  role: info.tags.get('role'),
});

/** Folds events into a member list, as a subscriber would; an event that cannot follow what came before is an error. */
function fold(into: Map<string, Known>, event: ClusterEvent): void {
  if (!('members' in event)) return;
  for (const info of event.members) {
    const before = into.get(info.name);
    const then = {
      'member-join': ['left', 'failed', 'none'],
      'member-update': ['alive'],
      'member-failed': ['alive'],
      'member-leave': ['alive', 'failed'],
      'member-reap': ['alive', 'left', 'failed'],
    }[event.type];
    if (!then.includes(before?.status ?? 'none')) {
      throw new Error(`${event.type} of ${info.name}, which was ${before?.status ?? 'unknown'}`);
    }
    const after = {
      'member-join': 'alive',
      'member-update': 'alive',
      'member-failed': 'failed',
      'member-leave': 'left',
      'member-reap': undefined,
    } as const;
    const status = after[event.type];
    if (status === undefined) into.delete(info.name);
    else into.set(info.name, knownOf(info, status));
  }
}

/** SWIM and Serf's member table over a coalescing pipeline; `told` is what came out of it, `raw` what went in. */
function machine(coalesce: boolean) {
  const told: ClusterEvent[] = [];
  const raw: ClusterEvent[] = [];
  const on = bench({
    // There is no SWIM here that could tell a bad link; campaigns fold the events of those.
    steadyMs: 0,
    // Without push/pulls there is no repair, so events with arbitrary times do not wait for a gap.
    swim: { pushPullIntervalMs: 0 },
    coalescePeriodMs: coalesce ? PERIOD_MS : 0,
    quiescentPeriodMs: coalesce ? QUIET_MS : 0,
    userCoalescePeriodMs: coalesce ? PERIOD_MS : 0,
    userQuiescentPeriodMs: coalesce ? QUIET_MS : 0,
    effects: { publish: (event) => void told.push(event) },
  });
  const pipeline = new EventPipeline(on.context, [{ see: (_now, event) => void raw.push(event) }], () => {});
  const statuses = statusesOn({ ...on, pipeline });
  const userEvents = userEventsOn({ ...on, pipeline });
  return { on, told, raw, pipeline, statuses, userEvents };
}

type Machine = ReturnType<typeof machine>;

/** What SWIM itself would not report, such as a second join of a live member, does not happen. */
function apply(now: number, { statuses, on, pipeline, userEvents }: Machine, one: Step): void {
  const record = statuses.members.get(one.name);
  const isLive = record !== undefined && (record.status === 'alive' || record.status === 'leaving');
  const fresh = facts(one.name, one.host, { role: one.role });
  switch (one.what) {
    case 'join':
      if (!isLive) statuses.joined(now, fresh);
      return;
    case 'update':
      if (isLive) statuses.updated(now, fresh);
      return;
    case 'gone':
      if (isLive) statuses.gone(now, one.name, 1);
      return;
    case 'leave':
    case 'prune':
      statuses.leaveIntent(now, { ltime: on.clock.time, node: one.name, prune: one.what === 'prune' });
      return;
    case 'return':
      statuses.joinIntent(now, { ltime: on.clock.time, node: one.name });
      return;
    case 'reap':
      statuses.reap(now, REAP_MS, REAP_MS);
      return;
    case 'tick':
      pipeline.tick(now);
      return;
    case 'user':
      userEvents.receive(now, {
        ltime: on.clock.time,
        name: one.role,
        payload: null,
        coalesce: one.host < 3,
      });
  }
}

/** The pending deletion of a leaving member comes due. */
function fireDue(now: number, { on }: Machine): void {
  for (let due = on.deadlines.take(now); due !== undefined; due = on.deadlines.take(now)) due(now);
}

test.each([true, false])(
  'coalescing %s: replaying the emitted events gives the member list, for any history',
  async (coalesce) => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const m = machine(coalesce);
        let now = 0;
        const folded = new Map<string, Known>();
        let at = 0;
        const settle = () => {
          for (; at < m.told.length; at += 1) fold(folded, m.told[at]!);
        };
        const truth = () =>
          new Map(
            [...m.statuses.members.values()].map(({ name, facts: { addr }, tags, status }) => [
              name,
              { status: status === 'leaving' ? 'alive' : status, host: addr[3], role: tags.get('role') },
            ]),
          );
        for (const one of steps) {
          now += one.after;
          fireDue(now, m);
          apply(now, m, one);
          settle();
          // With nothing held back a subscriber is never behind.
          if (m.pipeline.nextDeadline() === Number.POSITIVE_INFINITY) expect(folded).toEqual(truth());
          else expect(m.pipeline.nextDeadline()).toBeLessThanOrEqual(now + QUIET_MS);
        }
        m.pipeline.tick(now + PERIOD_MS);
        settle();
        expect(m.pipeline.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
        expect(folded).toEqual(truth());
        expect(transitions(m.told)).toEqual(merged(transitions(m.raw)));
      }),
      { numRuns: 400 },
    );
  },
);

/** Per member the types in order, with what they said. */
function transitions(events: readonly ClusterEvent[]): Map<string, string[]> {
  const out = new Map<string, string[]>();
  for (const event of events) {
    if (!('members' in event)) continue;
    for (const { name, addr, tags } of event.members) {
      const list = out.get(name) ?? [];
      list.push(`${event.type} ${addr[3]} ${tags.get('role')}`);
      out.set(name, list);
    }
  }
  return out;
}

/** No transition is hidden: of several updates in a row the last is enough, everything else stays. */
function merged(all: Map<string, string[]>): Map<string, unknown> {
  return new Map(
    [...all].map(([name, list]) => [name, expect.toSatisfy((told: string[]) => isThinned(told, list))]),
  );
}

/** From the end on, where the update that stays stands: two in a row may say the same. */
function isThinned(told: readonly string[], all: readonly string[]): boolean {
  let left = told.length;
  for (let i = all.length - 1; i >= 0; i -= 1) {
    if (told[left - 1] === all[i]) left -= 1;
    else if (!(all[i]!.startsWith('member-update') && all[i + 1]?.startsWith('member-update'))) return false;
  }
  return left === 0;
}

/** What user events of one window are to become: an exact model, one name at a time. */
class UserModel {
  readonly out = new Map<string, string[]>();
  readonly #held = new Map<string, UserEvent[]>();
  #first = Number.POSITIVE_INFINITY;
  #last = Number.POSITIVE_INFINITY;

  passed(now: number): void {
    if (now < Math.min(this.#first + PERIOD_MS, this.#last + QUIET_MS)) return;
    for (const name of this.#held.keys()) this.#release(name);
    this.#first = Number.POSITIVE_INFINITY;
    this.#last = Number.POSITIVE_INFINITY;
  }

  take(now: number, event: UserEvent): void {
    this.passed(now);
    if (!event.coalesce) {
      const held = this.#held.get(event.name) ?? [];
      this.#held.set(event.name, [...held, event].sort(compareEvents));
      this.#release(event.name);
      return;
    }
    const held = this.#held.get(event.name) ?? [];
    const newest = held[0]?.ltime ?? -1;
    if (event.ltime > newest) this.#held.set(event.name, [event]);
    else if (event.ltime === newest) held.push(event);
    this.#first = Math.min(this.#first, now);
    this.#last = now;
  }

  #release(name: string): void {
    for (const event of this.#held.get(name) ?? []) this.#say(event);
    this.#held.delete(name);
  }

  #say({ name, ltime, payload }: UserEvent): void {
    this.out.set(name, [...(this.out.get(name) ?? []), `${ltime} ${payload?.[0]}`]);
  }
}

test('emitted user events match the model for each name after every step', async () => {
  const sent = fc.record({
    after: fc.oneof(fc.integer({ min: 0, max: 700 }), fc.constant(1_000)),
    name: fc.constantFrom('x', 'y'),
    ltime: fc.integer({ min: 0, max: 6 }),
    coalesce: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(sent, { maxLength: 60 }), (all) => {
      const m = machine(true);
      const model = new UserModel();
      let now = 0;
      for (const [i, { after, name, ltime, coalesce }] of all.entries()) {
        now += after;
        const event: UserEvent = { type: 'user', name, ltime, coalesce, payload: Uint8Array.of(i) };
        m.pipeline.accept(now, event);
        model.take(now, event);
        expect(told(m.told)).toEqual(model.out);
      }
      m.pipeline.tick(now + PERIOD_MS);
      model.passed(now + PERIOD_MS);
      expect(told(m.told)).toEqual(model.out);
    }),
    { numRuns: 300 },
  );
});

function told(events: readonly ClusterEvent[]): Map<string, string[]> {
  const out = new Map<string, string[]>();
  for (const event of events) {
    if (event.type !== 'user') continue;
    out.set(event.name, [...(out.get(event.name) ?? []), `${event.ltime} ${event.payload?.[0]}`]);
  }
  return out;
}

test('user events from a push/pull are emitted once, in Lamport order, after held events of the same name', async () => {
  const slots = fc.uniqueArray(
    fc.record({
      ltime: fc.integer({ min: 1, max: 200 }),
      names: fc.array(fc.constantFrom('x', 'y'), { minLength: 1, maxLength: 3 }),
    }),
    { selector: ({ ltime }) => ltime, maxLength: 30 },
  );
  await fc.assert(
    fc.property(slots, fc.boolean(), (ring, again) => {
      const m = machine(true);
      // Held when the push/pull comes: older than everything in it.
      m.userEvents.receive(0, { ltime: 0, name: 'x', payload: null, coalesce: true });
      const state: Parameters<typeof mergePushPull>[1] = {
        ltime: 0,
        statusLTimes: new Map(),
        leftMembers: [],
        eventLTime: 0,
        events: ring.map(({ ltime, names }) => ({
          ltime,
          events: names.map((name, i) => ({ name, payload: Uint8Array.of(i) })),
        })),
        queryLTime: 0,
      };
      const targets = {
        clocks: m.on.context.clocks,
        statuses: m.statuses,
        userEvents: m.userEvents,
        jumpGuard: new ClockJumpGuard(m.on.context, () => {}),
        ignoreOld: false,
        isNew: false,
        isUp: () => false,
      };
      const from = { address: { ip: '10.0.0.1', port: 7946 }, isAsked: true };
      mergePushPull(1, state, from, targets);
      if (again) mergePushPull(2, state, from, targets);
      const users = m.told.filter((event) => event.type === 'user');
      const fromState = users.filter(({ ltime }) => ltime > 0);
      expect(fromState.map(({ ltime }) => ltime)).toEqual(
        fromState.map(({ ltime }) => ltime).sort(compareTimes),
      );
      expect(fromState).toHaveLength(ring.reduce((sum, { names }) => sum + names.length, 0));
      const ofX = users.filter(({ name }) => name === 'x');
      if (ofX.length > 0) expect(ofX[0]!.ltime).toBe(0);
    }),
    { numRuns: 200 },
  );
  expect(SERF_DEFAULTS.eventBuffer).toBeGreaterThan(200);
});
