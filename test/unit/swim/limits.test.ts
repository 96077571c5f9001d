import { describe, expect, it, vi } from 'vitest';
import { WireError } from '../../../src/base/errors.ts';
import { DatagramDedup } from '../../../src/swim/broadcasts/dedup.ts';
import { EagerPush } from '../../../src/swim/broadcasts/eager-push.ts';
import { Packer } from '../../../src/swim/broadcasts/packer.ts';
import { BroadcastQueue } from '../../../src/swim/broadcasts/queue.ts';
import { AntiEntropy } from '../../../src/swim/exchange/push-pull.ts';
import { StreamDecoder } from '../../../src/swim/exchange/stream-decoder.ts';
import { type AliveClaim, factsOf, readAlive } from '../../../src/swim/members/claims.ts';
import { Credibility } from '../../../src/swim/members/credibility.ts';
import { DeadSenders } from '../../../src/swim/members/dead-senders.ts';
import { Tombstones } from '../../../src/swim/members/tombstones.ts';
import type { SuspectPings } from '../../../src/swim/probe/suspect-pings.ts';
import { SuspicionRepeater } from '../../../src/swim/probe/suspicion-repeats.ts';
import { Sender } from '../../../src/swim/sender.ts';
import { compressMessage } from '../../../src/wire/compress.ts';
import { MessageType } from '../../../src/wire/message-type.ts';
import { aliveOf, loneSwim, messagesOf, STILL, THERE } from '../../support/machines/lone-swim.ts';
import { facts } from '../../support/machines/serf-parts.ts';
import { SILENT_DELEGATE } from '../../support/machines/silent-delegate.ts';
import { envelope } from '../../vectors/load.ts';
import { swimBench } from './context.ts';
import { membershipBench } from './members/node.ts';
import { recordingBench } from './recording.ts';

const MIB = 1_024 * 1_024;
const place = (index: number) => ({ ip: '10.0.0.2', port: 1 + index });

/** A table that peers can fill: `add` records the entry with an index, and `has` observes its effect. */
interface Table {
  add(index: number): void;
  has(index: number): boolean;
}

const TABLES: [what: string, capacity: number, create: () => Table][] = [
  [
    'datagrams that are recognized as copies',
    16,
    () => {
      const dedup = new DatagramDedup();
      return {
        add: (i) => dedup.keep(Uint8Array.of(i), []),
        has: (i) => dedup.find(Uint8Array.of(i)) !== undefined,
      };
    },
  ],
  [
    'members whose suspicions are distrusted',
    1_024,
    () => {
      const credibility = new Credibility(swimBench().context);
      return {
        add: (i) => credibility.missed(0, `m${i}`),
        has: (i) => credibility.isUnreliable(0, { name: 'b', incarnation: 1, from: `m${i}` }),
      };
    },
  ],
  [
    'dead members whose traffic is reported',
    1_024,
    () => {
      const { context, findings, set } = swimBench();
      const senders = new DeadSenders(context);
      set('b', 'dead');
      return {
        add: (i) => senders.died('b', place(i)),
        has(i) {
          for (const now of [0, 10_000]) senders.received(now, place(i));
          return findings.splice(0).length > 0;
        },
      };
    },
  ],
  [
    'incarnations of purged members',
    2_048,
    () => {
      const { members } = swimBench().context;
      return {
        add: (i) => members.rememberPurged(`m${i}`, 7),
        has: (i) => members.purgedIncarnation(`m${i}`) === 7,
      };
    },
  ],
  [
    'addresses that use another key',
    256,
    () => {
      const { keyMismatches } = swimBench().context.members;
      return {
        add: (i) => keyMismatches.dropped(0, place(i), new WireError('cipher-key', '')),
        has: (i) => keyMismatches.recent(0).undecryptable.includes(`10.0.0.2:${1 + i}`),
      };
    },
  ],
  [
    'addresses that use no key',
    256,
    () => {
      const { keyMismatches } = swimBench().context.members;
      return {
        add: (i) => keyMismatches.replied(0, place(i), new WireError('stream-not-encrypted', '')),
        has: (i) => keyMismatches.recent(0).keyless.includes(`10.0.0.2:${1 + i}`),
      };
    },
  ],
  [
    'pruned names of unknown members',
    128,
    () => {
      const tombstones = new Tombstones(swimBench().context);
      return {
        add: (i) => tombstones.addTombstone(0, `m${i}`, undefined, 60_000),
        has: (i) => tombstones.refuses(0, { facts: facts(`m${i}`), incarnation: 1 } as AliveClaim),
      };
    },
  ],
  [
    'pruned members that were just suspected',
    128,
    () => {
      const { context } = swimBench();
      const tombstones = new Tombstones(context);
      const isSuspected = (i: number): boolean => {
        const claim = { facts: facts(`m${i}`), incarnation: 1 } as AliveClaim;
        context.queue.prune(0);
        tombstones.addTombstone(0, `m${i}`, claim, 60_000);
        tombstones.refuses(0, claim);
        return context.queue.size > 0;
      };
      return { add: isSuspected, has: (i) => !isSuspected(i) };
    },
  ],
  [
    'leaves of which a returning member is notified',
    1_024,
    () => {
      const { context, set } = swimBench();
      set('serf', 'alive');
      const repeater = new SuspicionRepeater(context, { ask() {} } as unknown as SuspectPings);
      const leave = (i: number) => ({ name: `m${i}`, incarnation: 1, from: `m${i}` });
      return {
        add: (i) => repeater.left(leave(i)),
        has(i) {
          repeater.joined(0, { facts: facts(`m${i}`), incarnation: 1 } as AliveClaim);
          return repeater.isBeingRefuted(0, leave(i));
        },
      };
    },
  ],
];

it.each(TABLES)('of the %s, only the newest %i are remembered', (_what, capacity, create) => {
  const table = create();
  for (let i = 0; i <= capacity; i += 1) table.add(i);
  expect([table.has(1), table.has(0)]).toEqual([true, false]);
});

describe('a cache does not retain oversized input', () => {
  const CONFIG = { protocolVersion: 2, bindPort: 7946 };
  const shared = (name: string, metaBytes: number) =>
    factsOf({ ...facts(name), meta: new Uint8Array(metaBytes) }, name, CONFIG);
  const claim = (bytes: number) => {
    const alive = (meta: number) => aliveOf('cached', 2, { meta: new Uint8Array(meta) }).subarray(1);
    return readAlive(alive(600 + bytes - alive(600).length), CONFIG);
  };

  it.each<[string, number, (size: number) => unknown]>([
    ['a name', 255, (size) => shared('n'.repeat(size), 0)],
    ['a member with metadata', 512, (size) => shared('cached', size)],
    ['metadata', 512, (size) => shared('cached', size).meta],
    ['an alive message', 1_024, claim],
  ])('%s of up to %i bytes is decoded into one shared copy', (_what, size, read) => {
    expect([size, size + 1].map((one) => new Set([read(one), read(one)]).size)).toEqual([1, 2]);
  });

  it('a datagram of up to 1500 bytes is recognized as a copy', () => {
    const dedup = new DatagramDedup();
    const datagrams = [new Uint8Array(1_500), new Uint8Array(1_501)];
    for (const datagram of datagrams) dedup.keep(datagram, []);
    expect(datagrams.map((datagram) => dedup.find(datagram))).toEqual([[], undefined]);
  });
});

describe('a stream', () => {
  /** The start of a message that consists of one string, and would have `size` bytes in all. */
  function announcing(type: number, size: number): Uint8Array {
    const start = Buffer.of(type, 0xdb, 0, 0, 0, 0);
    start.writeUInt32BE(size - start.length, 2);
    return start;
  }

  it.each([
    ['a ping', 65_536, MessageType.ping],
    ['a push/pull', 40 * MIB, MessageType.pushPull],
    ['a user message', 40 * MIB, MessageType.user],
    ['a compressed message', 40 * MIB, MessageType.compress],
  ])('is closed as soon as %s announces more than %i bytes', (_what, limit, type) => {
    const push = (size: number) => () =>
      new StreamDecoder(envelope(), 'accepting').push(announcing(type, size));
    expect(push(limit)).not.toThrow();
    expect(push(limit + 1)).toThrow(`larger than limit (${limit})`);
  });

  it('is closed if unfinished messages already take 128 MiB', () => {
    const lone = loneSwim(STILL);
    const unfinished = Buffer.alloc(32 * MIB);
    unfinished.set(announcing(MessageType.pushPull, 40 * MIB));
    const streams = Array.from({ length: 4 }, () => lone.accept(unfinished));
    streams.push(lone.accept(unfinished.subarray(0, 1)));
    expect(streams.map(({ closed }) => closed)).toEqual([false, false, false, false, true]);
  });
});

describe('a datagram has no more parts than the oldest peers can count', () => {
  const PART = Uint8Array.of(MessageType.user);
  const fill = (packer: Packer): void => {
    while (packer.freeForUser > 0) packer.addUser(new Uint8Array(0));
  };

  it.each<[string, (sender: Sender, target: Parameters<Sender['gossip']>[1]) => unknown]>([
    ['in gossip', (sender, target) => sender.gossip(0, target)],
    ['in an eager push', (sender, target) => sender.sendEager(0, [target], undefined)],
    ['with piggybacked broadcasts', (sender) => sender.sendWithBroadcasts(THERE, PART)],
    ['in a batch', (sender) => sender.sendWhatFits(THERE, Array(128).fill(PART))],
  ])('%s', (_where, send) => {
    const counts: number[] = [];
    const { context, set } = swimBench(
      { enableCompression: false },
      {
        effects: {
          sendDatagram: (_to, bytes) => void counts.push(messagesOf(bytes).length),
          openStream: () => 0,
          writeStream() {},
          closeStream() {},
        },
        delegate: { ...SILENT_DELEGATE, hasBroadcasts: () => true, contribute: fill, contributeEager: fill },
      },
    );
    send(new Sender(context, () => undefined), set('b', 'alive'));
    expect(counts).toEqual([127]);
  });
});

it.each([
  [1_024, true],
  [1_025, false],
])('after %i members have moved, the first move is still passed on: %s', (count, isKnown) => {
  const { moves, mover } = membershipBench();
  const moved = { since: 1, from: [Uint8Array.of(10, 0, 0, 9)], isKept: false };
  for (let i = 0; i < count; i += 1)
    moves.adopted({ facts: facts(`m${i}`), incarnation: 1, moved, bootstrap: false });
  expect(mover.hasMoved('m0')).toBe(isKnown);
});

it('a compressed stream is closed if it expands to more than 40 MiB', () => {
  const bomb = compressMessage(Buffer.alloc(40 * MIB + 1, MessageType.user))!;
  expect(() => new StreamDecoder(envelope(), 'accepting').push(bomb)).toThrow(
    `larger than limit (${40 * MIB})`,
  );
});

it.each([4, 5])('an eager push sends four of %i full datagrams at once', (count) => {
  let waiting = count;
  const delegate = {
    newBytes: () => waiting * 1_300,
    contributeEager(packer: Packer) {
      waiting -= 1;
      packer.addUser(new Uint8Array(1_300));
    },
  };
  const { context, sender, set } = recordingBench({}, delegate);
  set('b', 'alive');
  new EagerPush(context, sender).afterInput(0);
  expect(count - waiting).toBe(4);
});

it.each([
  [60, 1],
  [61, 0],
])('after %i push/pulls that did not list this node, %i more starts early', (misses, rechecks) => {
  const { context, set, runUntil } = swimBench();
  set('b', 'alive');
  const open = vi.fn(() => 1);
  for (let i = 0; i < misses; i += 1) context.members.visibility.synced(0, 'absent');
  new AntiEntropy(context, open).exchanged(0, 7, undefined);
  runUntil(2_000);
  expect(open).toHaveBeenCalledTimes(rechecks);
});

it.each([
  [0, 2],
  [1, 1],
])(
  'an eager push of a broadcast that is %i bytes too long for the rest of a datagram has %i parts',
  (more, parts) => {
    const queue = new BroadcastQueue(true);
    const packer = new Packer(1_400, 127);
    queue.enqueue(new Uint8Array(700), {});
    queue.enqueue(new Uint8Array(packer.freeForMessage - 702 + more), {});
    queue.fillEager(packer, 1, 4, 'message');
    expect(packer.parts).toHaveLength(parts);
  },
);
