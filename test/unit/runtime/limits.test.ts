import { Socket } from 'node:dgram';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { SERVICES_TAG } from '../../../src/api/services.ts';
import { Counters } from '../../../src/base/counters.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { decodeDocument, encodeDocument } from '../../../src/runtime/catalog/document.ts';
import { Fetcher, type FetcherParts } from '../../../src/runtime/catalog/fetcher.ts';
import { describeEntry } from '../../../src/runtime/history/describe.ts';
import { JobCounters } from '../../../src/runtime/history/jobs.ts';
import { Journal } from '../../../src/runtime/history/journal.ts';
import { AddressChoice } from '../../../src/runtime/network/address-choice.ts';
import { UdpSocket } from '../../../src/runtime/network/udp-socket.ts';
import { systemPlatform } from '../../../src/runtime/platform.ts';
import { folderOfTest } from '../../support/folder.ts';
import { definition } from '../../support/services.ts';

const services = (count: number) => Array.from({ length: count }, (_, i) => definition(`s${1_000 + i}`));
const json = (definitions: unknown, length = 0) =>
  Buffer.from(JSON.stringify({ services: definitions }).padEnd(length));

const fetcherOf = (more: Partial<FetcherParts> = {}) =>
  new Fetcher({
    random: seededRandom(1),
    counters: new Counters(),
    memberCount: () => 1,
    sources: () => [],
    anyPeer: () => undefined,
    request() {},
    store: () => true,
    unsupported() {},
    ...more,
  });

describe('a service document', () => {
  it('of a peer may have 64 KiB', () => {
    expect(decodeDocument(json(services(1), 65_536)).definitions).toHaveLength(1);
    expect(decodeDocument(json(services(1), 65_537))).toMatchObject({
      definitions: [],
      problem: expect.stringContaining('take 65537 bytes, and the limit is 65536'),
    });
  });

  it('of a peer may have 128 services', () => {
    expect(decodeDocument(json(services(128))).definitions).toHaveLength(128);
    expect(decodeDocument(json(services(129)))).toMatchObject({
      definitions: [],
      problem: 'there are 129 services, and the limit is 128',
    });
  });

  it('is not announced if peers would reject it', () => {
    expect(encodeDocument(services(128)).problem).toBeUndefined();
    expect(() => encodeDocument(services(129))).toThrow(
      'Cannot announce the services of this member: there are 129',
    );
    const tags = Array.from({ length: 16 }, (_, i) => `${i}`.padEnd(60, 'x'));
    expect(() => encodeDocument(services(128).map((one) => ({ ...one, tags })))).toThrow(
      'use fewer or shorter service tags',
    );
  });

  it.each([128, 129])('with an invalid ID of %i characters is reported with 128 of them', (length) => {
    expect(decodeDocument(json([definition('!'.repeat(length))])).problem).toContain(
      `service "${'!'.repeat(128)}":`,
    );
  });
});

it.each([
  [18, 18],
  [19, 0],
])('of %i digests that no member announces any more, %i stay queued for a fetch', (count, queued) => {
  const fetcher = fetcherOf();
  for (let i = 0; i < count; i += 1) fetcher.want(0, `d${i}`);
  expect(fetcher.missingSince(0)).toHaveLength(queued);
});

describe('the history', () => {
  it.each([
    [5, /service s4 [^,]+$/],
    [6, /service s4 [^,]+, and 1 more$/],
  ])('names five of %i changed services', (count, end) => {
    const changes = Object.fromEntries(
      Array.from({ length: count }, (_, i) => [`s${i}`, 'passing' as const]),
    );
    const tags = { [SERVICES_TAG]: 'x' };
    expect(describeEntry({ type: 'update', changed: [SERVICES_TAG], tags, services: changes }, 'me')).toMatch(
      end,
    );
  });

  it('counts the results of the newest 1000 jobs', () => {
    const counters = new JobCounters('me');
    for (let i = 0; i <= 1_000; i += 1)
      counters.add({ type: 'job', name: `j${i}`, state: 'failed', ok: false });
    expect([counters.list().length, counters.list()[0]?.job]).toEqual([1_000, 'j1']);
  });

  it('keeps the last status of the newest 10000 members', () => {
    const journal = new Journal({ entries: 10, ageMs: 1e9 });
    for (let i = 0; i <= 10_000; i += 1) journal.add({ type: 'join', node: `m${i}` });
    expect(['m0', 'm1'].map((node) => journal.statusOf(node)?.type)).toEqual([undefined, 'join']);
  });
});

describe('the address choice', () => {
  const ip = (index: number) => `10.0.${1 + (index >> 7)}.${1 + (index & 127)}`;
  const host = (ips: string[], name = 'eth0') => ({
    addresses: ips.map((one) => ({ name, ip: one, prefix: 16 })),
    uplink: () => 'eth0',
    isConfigured: () => false,
  });

  it.each([
    [1_024, undefined],
    [1_025, ip(1)],
  ])(
    'after %i addresses at once, takes the oldest additional one for a replacement: %s',
    (count, expected) => {
      const choice = new AddressChoice(ip(0), () => true);
      choice.next(0, host([...Array.from({ length: count - 1 }, (_, i) => ip(1 + i)), ip(0)]));
      expect(choice.next(1, host([ip(1)]))?.ip).toBe(expected);
    },
  );

  it.each([
    [1_024, ip(0)],
    [1_025, undefined],
  ])('after %i moves, returns to its first address on an alias: %s', (moves, expected) => {
    const choice = new AddressChoice(ip(0), () => true);
    for (let i = 0; i <= moves; i += 1) choice.next(i, host([ip(i)]));
    expect(choice.next(moves, host([ip(0)], 'eth0:1'))?.ip).toBe(expected);
  });
});

it('drops a datagram that would make the send queue longer than 4 MiB', async () => {
  const counters = new Counters();
  const socket = await UdpSocket.bind('127.0.0.1', 0, 'v4', counters);
  const queued = vi.spyOn(Socket.prototype, 'getSendQueueSize').mockReturnValue(4 * 1_024 * 1_024 - 10);
  onTestFinished(() => {
    queued.mockRestore();
    return socket.close();
  });
  const received: number[] = [];
  socket.deliver({ datagram: (_from, bytes) => void received.push(bytes.length), undeliverable() {} });
  for (const length of [11, 10]) socket.send({ ip: '127.0.0.1', port: socket.port }, new Uint8Array(length));
  await expect.poll(() => received).toContain(10);
  expect([received, counters.get('drop:send-queue')]).toEqual([[10], 1]);
});

it('refuses to read a state file of more than 64 MiB', () => {
  const folder = folderOfTest();
  writeFileSync(join(folder, 'state'), '');
  truncateSync(join(folder, 'state'), 64 * 1_024 * 1_024 + 1);
  expect(() => systemPlatform().disk(folder).read('state')).toThrow(/large|limit/);
});

it.each([15, 16])('another fetch is scheduled only while fewer than 16 are open (%i)', (count) => {
  const request = vi.fn();
  const fetcher = fetcherOf({ sources: () => ['a'], request });
  for (let i = 0; i < count; i += 1) fetcher.want(0, `d${i}`);
  fetcher.tick(10);
  fetcher.want(10, 'next');
  expect([request.mock.calls.length, Number.isFinite(fetcher.nextDeadline())]).toEqual([count, count < 16]);
});

it.each([5_000, 5_001])(
  '%i members spread their requests for a service document over ten seconds',
  (members) => {
    const fetcher = fetcherOf({
      random: { ...seededRandom(1), float: () => 0.5 },
      memberCount: () => members,
    });
    fetcher.want(0, 'd');
    expect(fetcher.nextDeadline()).toBe(5_000);
  },
);
