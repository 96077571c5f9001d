import { describe, expect, it } from 'vitest';
import { MAX_DIRECT_BODY_BYTES } from '../../../src/base/direct.ts';
import { startHandle } from '../../support/library-clusters.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

const PATIENT = { timeoutMs: 20_000 };
const bytes = (text: string): Uint8Array => Buffer.from(text);

async function twoNodes() {
  const options = { keys: [new Uint8Array(32).fill(3)], label: 'blue' };
  const a = await startHandle('a', '127.131.1.1', options);
  const b = await startHandle('b', '127.131.1.2', options);
  await a.join([`${b.bindAddress.ip}:${b.bindAddress.port}`]);
  return { a, b };
}

describe('the direct channel on real sockets', needs('127.0.0.0/8'), () => {
  it('lets a listener reply, and survives a listener that throws', async () => {
    const { a, b } = await twoNodes();
    const replies: string[] = [];
    a.direct.onMessage('pong', (from, payload) => replies.push(`${from}:${Buffer.from(payload)}`));
    b.direct.onMessage('ping', (from, payload) => {
      if (payload.length === 0) throw new Error('empty');
      b.direct.send(from, 'pong', payload);
    });
    a.direct.send('b', 'ping', bytes(''));
    a.direct.send('b', 'ping', bytes('hello'));
    await until(() => replies.length > 0);
    expect(replies).toEqual(['b:hello']);
    expect(b.counters().get('drop:direct-listener')).toBe(1);
  });

  it('answers more requests than it has connections, and the largest request', async () => {
    const { a, b } = await twoNodes();
    b.direct.onRequest('echo', async (_from, payload) => payload);
    const bodies = Array.from({ length: 30 }, (_, i) => Buffer.alloc(i === 0 ? MAX_DIRECT_BODY_BYTES : i, i));
    const replies = await Promise.all(bodies.map((body) => a.direct.request('b', 'echo', body, PATIENT)));
    expect(replies.every((reply, i) => bodies[i]?.equals(reply))).toBe(true);
  });

  it('rejects a request whose handler fails, whose signal aborts, or whose node stops', async () => {
    const { a, b } = await twoNodes();
    const controller = new AbortController();
    b.direct.onRequest('fail', () => Promise.reject(new Error('no such document')));
    b.direct.onRequest('large', () => new Uint8Array(MAX_DIRECT_BODY_BYTES + 1));
    b.direct.onRequest('hang', () => {
      controller.abort(new Error('cancelled'));
      return new Promise(() => {});
    });
    const ask = (topic: string, signal?: AbortSignal) =>
      a.direct.request('b', topic, bytes(''), { ...PATIENT, signal });
    await expect(ask('fail')).rejects.toThrow(/no such document/);
    await expect(ask('large')).rejects.toMatchObject({ code: 'ERR_DIRECT_ABORTED' });
    await expect(ask('other')).rejects.toMatchObject({ code: 'ERR_DIRECT_TOPIC' });
    await expect(ask('hang', controller.signal)).rejects.toThrow('cancelled');
    const pending = expect(ask('hang')).rejects.toMatchObject({ code: 'ERR_SHUTDOWN' });
    await a.shutdown();
    await pending;
    await expect(ask('fail')).rejects.toMatchObject({ code: 'ERR_SHUTDOWN' });
  });
});
