import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LineReader } from '../../../src/base/line-reader.ts';
import type { Millis } from '../../../src/base/machine.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { QueryEvent } from '../../../src/events/event.ts';
import { DedupWindow } from '../../../src/serf/clocks/dedup-window.ts';
import type { PreviousNode } from '../../../src/serf/config.ts';
import { FlappingMembers } from '../../../src/serf/events/flapping.ts';
import { SerfQueues } from '../../../src/serf/events/queues.ts';
import { RecentBroadcasts } from '../../../src/serf/events/recent-broadcasts.ts';
import { MoveAnnouncer, type MoveAnnouncerParts } from '../../../src/serf/join/move-announcer.ts';
import { Reconnector } from '../../../src/serf/join/reconnect.ts';
import { ReconnectTargets } from '../../../src/serf/join/reconnect-targets.ts';
import { SavedPeers } from '../../../src/serf/join/saved-peers.ts';
import type { LeaveKinds } from '../../../src/serf/members/leave-kinds.ts';
import { PrunedMembers } from '../../../src/serf/members/pruned.ts';
import { readAbsence } from '../../../src/serf/members/roster/entries.ts';
import { ExpectedBack, type RosterParts } from '../../../src/serf/members/roster/expected-back.ts';
import { RosterSaver } from '../../../src/serf/members/roster/saver.ts';
import { memberInfo, type SerfMemberRow, SerfMembers } from '../../../src/serf/members/table.ts';
import {
  keyRequestCodec,
  QueryFlag,
  type QueryMessage,
  type QueryResponseMessage,
} from '../../../src/serf/messages.ts';
import { compilePattern, filterCrashesSerf } from '../../../src/serf/queries/filter.ts';
import { InternalQueries } from '../../../src/serf/queries/internal.ts';
import { InternalQuery } from '../../../src/serf/queries/params.ts';
import { QueryReplies } from '../../../src/serf/queries/replies.ts';
import { ResponseCollector } from '../../../src/serf/queries/responses.ts';
import { World } from '../../../src/sim/world/world.ts';
import { Packer } from '../../../src/swim/broadcasts/packer.ts';
import type { Broadcast } from '../../../src/swim/broadcasts/queue.ts';
import { Swim } from '../../../src/swim/swim.ts';
import { Keyring } from '../../../src/wire/keyring.ts';
import { aliveOf } from '../../support/machines/lone-swim.ts';
import { addSerf, serfCluster } from '../../support/machines/serf-node.ts';
import { bench, facts, statusesOn } from '../../support/machines/serf-parts.ts';
import { absence, PEER_STORE } from './members/stepped-node.ts';

const nodes = (count: number): PreviousNode[] =>
  Array.from({ length: count }, (_, i) => ({ name: `m${i}`, address: { ip: '127.0.1.1', port: 1 + i } }));

/** A table that peers can fill: `add` records the entry with an index, and `has` observes its effect. */
interface Table {
  add(index: number): void;
  has(index: number): boolean;
}

const TABLES: [what: string, capacity: number, create: () => Table][] = [
  [
    'events that are recognized as echoes',
    512,
    () => {
      const queues = new SerfQueues(bench().context, { size: 3 });
      return {
        add: (i) => queues.pass('events', Buffer.from(`e${i}`)),
        has: (i) => queues.echo(Buffer.from(`e${i}`)) !== undefined,
      };
    },
  ],
  [
    'queries that are recognized as copies',
    128,
    () => {
      const queues = new SerfQueues(bench().context, { size: 3 });
      return {
        add: (i) => queues.pass('queries', Buffer.from(`q${i}`)),
        has: (i) => queues.isRecentQuery(Buffer.from(`q${i}`)),
      };
    },
  ],
  [
    'pruned members whose old joins are refused',
    128,
    () => {
      const pruned = new PrunedMembers(bench().context);
      return { add: (i) => pruned.add(0, `m${i}`, 5), has: (i) => pruned.refusesJoin(0, `m${i}`, 5) };
    },
  ],
  [
    'reaped members whose incarnation a prune needs',
    128,
    () => {
      const known: unknown[] = [];
      const addTombstone = (_now: number, _name: string, lastKnown: unknown) => known.push(lastKnown);
      const pruned = new PrunedMembers(bench({ port: { addTombstone } }).context);
      return {
        add: (i) => pruned.reaped({ name: `m${i}`, facts: facts(`m${i}`), incarnation: 7 } as SerfMemberRow),
        has(i) {
          pruned.add(0, `m${i}`, 5);
          return known.pop() !== undefined;
        },
      };
    },
  ],
  [
    'removed members',
    2_048,
    () => {
      const absent = new ExpectedBack({
        context: bench().context,
        table: new SerfMembers(1),
        departures: () => ({ leaveLTime: () => 1 }) as unknown as LeaveKinds,
        saveSoon() {},
        discard() {},
      });
      return {
        add: (i) => absent.see('member-reap', memberInfo(facts(`m${i}`), new Map(), 'left'), ''),
        has: (i) => absent.removed.has(`m${i}`),
      };
    },
  ],
];

it.each(TABLES)('of the %s, only the newest %i are remembered', (_what, capacity, create) => {
  const table = create();
  for (let i = 0; i <= capacity; i += 1) table.add(i);
  expect([table.has(1), table.has(0)]).toEqual([true, false]);
});

it.each([512, 513])('after %i events, only the newest 512 are still gossiped', (count) => {
  const queues = new SerfQueues(bench().context, { size: 3 });
  for (let i = 0; i < count; i += 1) {
    queues.pass('events', Buffer.from(`e${i}`));
    queues.contributeEager(new Packer(1_400, 127), 1);
  }
  expect(queues.events.size).toBe(512);
});

it('a message that is larger than any datagram is not taken for an echo', () => {
  const recent = new RecentBroadcasts(1);
  const broadcast = { bytes: new Uint8Array(65_536) } as Broadcast;
  recent.keep(broadcast);
  expect([recent.find(broadcast.bytes) === broadcast, recent.find(new Uint8Array(65_537))]).toEqual([
    true,
    undefined,
  ]);
});

it('flapping is detected for 1024 members at a time, and further members are reported without delay', () => {
  const members = { size: 10_000, heardAt: 0, get: (name: string) => ({ facts: facts(name) }) };
  const flapping = new FlappingMembers(bench({ port: { members, probeTcp() {} } }).context, () => {});
  const report = (type: 'member-failed' | 'member-join', name: string) =>
    flapping.accept(0, { type, members: [memberInfo(facts(name), new Map(), 'alive')] });
  for (const { name } of nodes(1_025)) report('member-failed', name);
  for (const name of ['m1023', 'm1024']) {
    report('member-join', name);
    report('member-failed', name);
  }
  expect([...flapping.suppressed]).toEqual(['m1023']);
});

it.each([0, 1])('an absence of ten years and %i ms counts as ten years', (more) => {
  const TEN_YEARS = 3_650 * 86_400_000;
  expect(readAbsence(0, absence({ absentMs: TEN_YEARS + more }))?.since).toBe(-TEN_YEARS);
});

it.each([
  ['acks', QueryFlag.ack],
  ['responses', 0],
])('a query delivers %s from 256 more names than there are members', (_what, flags) => {
  const options = { id: 1, endsAt: 1, wantsAcks: true, members: 3, sink() {}, audience: undefined };
  const collector = new ResponseCollector({ ...options, until: 'deadline' });
  const verdicts = nodes(260).map(({ name }) =>
    collector.accept(0, { from: name, flags } as QueryResponseMessage),
  );
  expect(verdicts.slice(-2)).toEqual(['delivered', 'full']);
});

it('a tag pattern may have eight Unicode classes', () => {
  expect(compilePattern('\\pN'.repeat(8))).toHaveProperty('regex');
  expect(compilePattern('\\pN'.repeat(9))).toMatchObject({ why: 'more than 8 Unicode classes or ranges' });
});

it.each([128, 129])('a new address is announced to 128 of %i members in one round', (count) => {
  const told: unknown[] = [];
  const mover = { announce: (_now: number, target: unknown) => told.push(target) };
  const table = new SerfMembers(1);
  for (const { name } of nodes(count)) table.add(facts(name), 'alive');
  const parts = {
    table,
    reconnectTargets: new ReconnectTargets(seededRandom(1)),
    remembered: { isDormant: () => false },
  };
  new MoveAnnouncer(bench({ port: { mover } }).context, parts as MoveAnnouncerParts).start(0);
  expect(told).toHaveLength(128);
});

describe('saved peers', () => {
  function saved(initial: PreviousNode[]) {
    const saves: string[][] = [];
    const save = (peers: readonly PreviousNode[]) => void saves.push(peers.map(({ name }) => name));
    const peers = new SavedPeers(
      bench({ peerStore: { ...PEER_STORE, initial, save } }).context,
      new SerfMembers(1),
    );
    peers.start(0);
    const join = (name: string, host: number) =>
      peers.see(0, { type: 'member-join', members: [memberInfo(facts(name, host), new Map(), 'alive')] });
    return { peers, join, last: () => saves.at(-1) };
  }

  it.each([64, 65])('are the first 64 of %i in the file', (count) => {
    const { peers, last } = saved(nodes(count));
    peers.forget('m0');
    expect(last()).toHaveLength(63);
  });

  it('are 64 of the live members', () => {
    const { join, last } = saved([]);
    for (let i = 1; i <= 65; i += 1) join(`m${i}`, i);
    expect(last()).toHaveLength(64);
  });

  it('lose an absent peer to a live member once there are 64', () => {
    const { join, last } = saved(nodes(63));
    join('first', 1);
    expect(last()).toContain('m0');
    join('second', 2);
    expect(['m0', 'second'].map((name) => last()?.includes(name))).toEqual([false, true]);
  });
});

it.each([64, 65])('a tag pattern that is too long is logged with its first 64 characters (%i)', (length) => {
  expect(compilePattern('a'.repeat(length).padEnd(1_025, 'b'))).toMatchObject({
    shown: `${'a'.repeat(64)}…`,
  });
});

it.each(['failed', 'lost', 'claimed'] as const)('only the newest 128 %s members are sought', (why) => {
  const targets = new ReconnectTargets(seededRandom(1));
  for (const node of nodes(129)) targets.add(0, why, node);
  expect(targets.all(0, why).map(({ name }) => name)).toEqual(
    nodes(129)
      .slice(1)
      .map(({ name }) => name),
  );
});

describe('a restarted node', () => {
  function restarted(failed: PreviousNode[]) {
    const joins: unknown[] = [];
    const port = {
      join: (_now: Millis, _operation: unknown, targets: unknown) => joins.push(targets),
      contact: (now: Millis, _to: unknown, _name: string, answered: (at: Millis) => void) => answered(now),
    };
    const { context, wake } = bench({ previousNodes: { alive: [], failed }, port });
    const targets = new ReconnectTargets(seededRandom(1));
    new Reconnector(context, new SerfMembers(1), targets, { isDormant: () => false }).start(0);
    return { joins, wake, sought: () => targets.all(0, 'lost').map(({ name }) => name) };
  }

  it.each([128, 129])('seeks the first 128 of %i failed members in its snapshot', (count) => {
    expect(restarted(nodes(count)).sought()).toEqual(nodes(128).map(({ name }) => name));
  });

  it.each([4, 5])('joins four of %i members that answer again at a time', (count) => {
    const { joins, wake } = restarted(nodes(count));
    joins.length = 0;
    wake(29_000);
    expect(joins).toHaveLength(4);
  });
});

it.each([32, 33])('a node that returns after a leave sends its event clock to 32 of %i members', (count) => {
  const world = new World(1);
  const seed = addSerf(world, 'seed', 1);
  for (const [i, { name }] of nodes(count - 1).entries())
    seed.run((now) => seed.serf.datagram(now, seed.address, aliveOf(name, 2 + i)));
  const back = addSerf(world, 'back', 2, { isAfterLeave: true, eventMinTime: 100 });
  const join = vi.spyOn(Swim.prototype, 'join');
  onTestFinished(() => join.mockRestore());
  back.join(seed);
  world.run(10);
  expect(join.mock.calls.map(([, , targets]) => targets.length)).toEqual([1, 32]);
});

it.each([1e6, 1e9])(
  'a key query with a timeout of %i ms waits 30 seconds for the keyring file',
  (timeoutMs) => {
    const saveKeyring = vi.fn();
    const { context } = bench({ saveKeyring, swim: { keyring: new Keyring([], new Uint8Array(16)) } });
    const queries = new InternalQueries(context, new SerfMembers(1), { respond() {}, fits: () => true });
    const payload = keyRequestCodec.encode({ key: new Uint8Array(16).fill(1) });
    queries.handle(0, { name: InternalQuery.installKey, payload, timeoutMs } as QueryEvent);
    expect(saveKeyring.mock.calls[0]?.[1]).toBe(30_000);
  },
);

it('events are deduplicated around the four newest distant Lamport times', () => {
  const window = new DedupWindow(8);
  const times = [1, 2, 3, 4, 5].map((step) => step * 2 ** 50);
  for (const ltime of times) window.add({ ltime });
  expect(window.slots().map(({ ltime }) => ltime)).toEqual(times.slice(1));
});

it.each([
  [255, 'member-reap old'],
  [256, 'member-failed old'],
])(
  'if a member fails after its successor and %i others have joined, the last event is %s',
  (others, last) => {
    const on = bench();
    const statuses = statusesOn(on);
    for (const name of ['old', 'new']) statuses.joined(0, facts(name, 2));
    for (const { name } of nodes(others)) statuses.joined(0, facts(name, 3));
    statuses.gone(0, 'old');
    expect(on.eventSummaries().at(-1)).toBe(last);
  },
);

it.each([1e10, 1e13])(
  'a query with a timeout of %i ms is sent with the longest timeout that is exact',
  (timeoutMs) => {
    const world = new World(1);
    const [a, b] = serfCluster(world, 2);
    a?.ask({ name: 'q', timeoutMs });
    world.run(500);
    expect(b?.queries()[0]?.timeoutMs).toBeCloseTo(Number.MAX_SAFE_INTEGER / 1e6, -1);
  },
);

it('after a jump of the clock, only the last times before the jump are still accepted', () => {
  const window = new DedupWindow(8);
  window.beforeJump(101);
  expect([93, 92].map((ltime) => window.isOld(ltime, 2 ** 50))).toEqual([false, true]);
});

it.each([
  [9, 9],
  [10, 0],
])('of a snapshot line of %i bytes with a limit of 10, %i bytes are buffered', (length, buffered) => {
  const reader = new LineReader(10, () => {});
  const concat = vi.spyOn(Buffer, 'concat');
  onTestFinished(() => concat.mockRestore());
  reader.push(Buffer.from(`${'x'.repeat(length)}\n`));
  expect(concat.mock.results.map(({ value }) => value.length)).toEqual([buffered]);
});

it('a node filter is checked for an impossible length only if the length is complete', () => {
  const filter = Uint8Array.of(0, 0xdd, 0xff, 0xff, 0xff, 0xff);
  expect([filterCrashesSerf(filter), filterCrashesSerf(filter.slice(0, 5))]).toEqual([true, false]);
});

it.each([60_000, 60_001])('the roster of %i members is saved within ten minutes', (size) => {
  const { context } = bench({ peerStore: { ...PEER_STORE, saveRoster() {} } });
  new RosterSaver({ context, table: { size } } as RosterParts, {} as ExpectedBack, () => false).saveSoon(0);
  expect(context.deadlines.next()).toBe(600_000);
});

it('a new address is announced for ten minutes', () => {
  const rounds: Millis[] = [];
  const { context, wake } = bench({ port: { mover: { announce: (now: Millis) => rounds.push(now) } } });
  const table = new SerfMembers(1);
  table.add(facts('silent'), 'alive');
  const parts = {
    table,
    reconnectTargets: new ReconnectTargets(seededRandom(1)),
    remembered: { isDormant: () => false },
  };
  new MoveAnnouncer(context, parts as MoveAnnouncerParts).start(0);
  for (const now of [600_000, 700_000]) wake(now);
  expect(rounds).toEqual([0, 600_000]);
});

it('a response draws ten members for each relay, however many cannot relay', () => {
  const any = vi.fn();
  const replies = new QueryReplies(bench().context, { size: 1_000, any } as unknown as SerfMembers);
  replies.ack({ ...facts('b'), ltime: 1, id: 1, sourceNode: 'b', relayFactor: 2 } as unknown as QueryMessage);
  expect(any).toHaveBeenCalledTimes(20);
});
