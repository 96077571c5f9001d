import { describe, expect, it } from 'vitest';
import { SERF_DEFAULTS } from '../../../../src/serf/config.ts';
import { maxQueueDepth, SerfQueues } from '../../../../src/serf/events/queues.ts';
import { userEventCodec } from '../../../../src/serf/messages.ts';
import { Packer } from '../../../../src/swim/broadcasts/packer.ts';
import { bench } from '../../../support/machines/serf-parts.ts';

describe('broadcast queues', () => {
  it.each([
    [0, 100, 4096],
    [1024, 100, 1024],
    [16, 100, 200],
  ])('minimum depth %i among %i members allows %i messages', (minQueueDepth, members, limit) => {
    expect(maxQueueDepth({ ...SERF_DEFAULTS, minQueueDepth }, members)).toBe(limit);
  });

  it('a flood from peers is trimmed before the next check, and messages too large for a datagram are not queued', () => {
    const on = bench({ maxQueueDepth: 5, swim: { udpBufferSize: 100 } });
    const queues = new SerfQueues(on.context, { size: 3 });
    queues.pass('events', new Uint8Array(100));
    expect(queues.events.size).toBe(0);
    for (let i = 0; i < 10; i += 1) queues.pass('events', new Uint8Array(99));
    expect(queues.events.size).toBe(10);
    queues.pass('events', new Uint8Array(99));
    expect(queues.events.size).toBe(5);
    expect(Object.fromEntries(on.counters.values)).toEqual({
      'drop:broadcast-too-large': 1,
      'drop:broadcast-queue-full': 6,
    });
  });

  it('long queues cause a warning, and queues above the limit are trimmed', () => {
    const on = bench({ queueDepthWarning: 3, maxQueueDepth: 5 });
    const queues = new SerfQueues(on.context, { size: 3 });
    for (let i = 0; i < 2; i += 1) queues.intents.enqueue(Uint8Array.of(i));
    for (let i = 0; i < 3; i += 1) queues.events.enqueue(Uint8Array.of(i));
    for (let i = 0; i < 7; i += 1) queues.queries.enqueue(Uint8Array.of(i));
    queues.check();
    expect(on.counters.get('drop:broadcast-queue-full')).toBe(2);
    expect(on.texts()).toEqual([
      'Event queue depth: 3',
      'Query queue depth: 7',
      'Query queue depth (7) exceeds limit (5), dropping messages!',
    ]);
    expect(queues.queries.size).toBe(5);
  });

  it('a user event is an echo once it was queued, and each echo is counted', () => {
    const queues = new SerfQueues(bench().context, { size: 24 });
    const event = userEventCodec.encode({ ltime: 7, name: 'deploy', payload: null, coalesce: false });
    expect(queues.echo(event)).toBeUndefined();
    queues.pass('events', event);
    for (let heard = 1; heard <= 4; heard += 1) expect(queues.echo(event)?.echoes).toBe(heard);
    queues.settleEager();
    const packer = new Packer(1000, 10);
    queues.contribute(packer);
    expect(packer.parts).toEqual([]);
    expect(queues.waiting).toBe(false);
  });
});

it.each([
  ['intents', true],
  ['queries', true],
  ['events', false],
])('a message among the %s asks for gossip, and is urgent: %s', (queue, isUrgent) => {
  const queues = new SerfQueues(bench().context, { size: 3 });
  queues.add(queue, Uint8Array.of(1));
  expect([queues.waiting, queues.urgent]).toEqual([true, isUrgent]);
});

it('checks the queues periodically, and does not warn about a queue that is exactly at its limit', () => {
  const on = bench({ maxQueueDepth: 5, queueCheckIntervalMs: 100 });
  const queues = new SerfQueues(on.context, { size: 3 });
  queues.start(0);
  for (let i = 0; i < 7; i += 1) queues.add('events', Uint8Array.of(i));
  for (const now of [100, 200]) on.wake(now);
  expect([queues.events.size, on.log.length]).toEqual([5, 1]);
});

it('does not withdraw a user event because many queries follow it', () => {
  const queues = new SerfQueues(bench().context, { size: 3 });
  queues.add('events', Uint8Array.of(1));
  queues.contributeEager(new Packer(1000, 10), 1);
  for (let i = 0; i < 1_000; i += 1) queues.add('queries', Buffer.from(`query ${i}`));
  expect(queues.events.size).toBe(1);
});
