import { describe, expect, it } from 'vitest';
import { MAX_DIRECT_MESSAGE_BYTES } from '../../../../src/base/direct.ts';
import { blockOutbound, separate } from '../../../../src/sim/world/network/conditions.ts';
import { MAX_WAIT_MS, MAX_WAITING_MESSAGES } from '../../../../src/swim/direct/datagrams.ts';
import { counter, inbox, send, threeNodes } from '../../../support/machines/direct-cluster.ts';

describe('direct messages', () => {
  it('negotiates on first use and delivers the messages that waited', () => {
    const { world, a, b } = threeNodes();
    const received = inbox(b);
    expect(a.direct.support('b')).toBe('unknown');
    send(a, 'b', 'one');
    send(a, 'b', 'two');
    world.run(3.5);
    expect(received).toEqual(['a:one', 'a:two']);
    expect([a.direct.support('b'), b.direct.support('a')]).toEqual(['yes', 'yes']);
  });

  it('loops back a message to the node itself', () => {
    const { world, a } = threeNodes();
    const received = inbox(a);
    send(a, 'a', 'self');
    world.run(1);
    expect(received).toEqual(['a:self']);
  });

  it('reaches a restarted receiver one round trip after the first message, and gets its reply', () => {
    const { world, a, b } = threeNodes({ snapshot: false });
    const replies = inbox(a);
    send(a, 'b', 'before');
    world.run(10);
    b.crash();
    b.boot();
    b.direct.onMessage('t', (from, payload) => b.direct.send(from, 't', payload));
    send(a, 'b', 'lost');
    world.run(2.5);
    send(a, 'b', 'after');
    world.run(2.5);
    expect(replies).toEqual(['b:after']);
  });

  it('delivers the reply to the first message of a restarted sender', () => {
    const { world, a, b } = threeNodes();
    b.direct.onMessage('t', (from, payload) => b.direct.send(from, 't', payload));
    send(a, 'b', 'before');
    world.run(10);
    a.crash();
    a.boot();
    a.join([b]);
    world.run(20);
    const replies = inbox(a);
    send(a, 'b', 'after');
    world.run(4.5);
    expect(replies).toEqual(['b:after']);
  });

  it('keeps delivering in a one-way partition', () => {
    const { world, a, b } = threeNodes();
    const received = inbox(b);
    send(a, 'b', 'before');
    world.run(10);
    world.partition(blockOutbound([b.address]));
    world.run(120_000);
    send(a, 'b', 'during');
    world.run(2);
    expect(a.alive()).not.toContain('b');
    expect(received).toEqual(['a:before', 'a:during']);
  });

  it('negotiates with a failed member that only the Serf layer still knows', () => {
    const { world, a, b } = threeNodes();
    const received = inbox(b);
    world.partition(separate([b.address]));
    world.run(120_000);
    expect(a.swim.members.get('b')).toBeUndefined();
    world.heal();
    send(a, 'b', 'hello');
    world.run(3.5);
    expect(received).toEqual(['a:hello']);
  });

  it('counts the messages that it cannot deliver', () => {
    const { world, a, b, c } = threeNodes();
    b.crash();
    for (let i = 0; i < MAX_WAITING_MESSAGES + 3; i += 1) send(a, 'b', 'down');
    send(a, 'nobody', 'unknown');
    send(a, 'c', 'no listener');
    world.run(MAX_WAIT_MS + 200);
    expect(counter(a, 'drop:direct-queue-full')).toBe(3);
    expect(counter(a, 'drop:direct-no-session')).toBe(MAX_WAITING_MESSAGES);
    expect(counter(a, 'drop:direct-unknown-member')).toBe(1);
    expect(counter(c, 'drop:direct-topic')).toBe(1);
  });

  it('refuses a message that is too large', () => {
    const { a } = threeNodes();
    expect(() => send(a, 'b', 'x'.repeat(MAX_DIRECT_MESSAGE_BYTES + 1))).toThrow(/limit is 1024/);
  });
});

it.each([
  [700, ['a:waited']],
  [1_100, []],
])('a message for a member that answers after %i ms yields %j', (pauseMs, expected) => {
  const { world, a, b } = threeNodes();
  const received = inbox(b);
  b.pause();
  send(a, 'b', 'waited');
  world.run(pauseMs);
  b.resume();
  world.run(1_000);
  expect(received).toEqual(expected);
});
