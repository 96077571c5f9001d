import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Cluster, ClusterEvent } from '../../../src/index.ts';
import { start } from '../../support/library-clusters.ts';
import { until } from '../../support/until.ts';

const _ROOT = join(import.meta.dirname, '../../..');
/** Everything a node tells, as short lines. */
function watch(cluster: Cluster): string[] {
  const lines: string[] = [];
  void (async () => {
    for await (const event of cluster.events()) lines.push(lineOf(event));
  })();
  return lines;
}

function lineOf(event: ClusterEvent): string {
  if (event.type === 'user') return `user ${event.name} ${Buffer.from(event.payload ?? []).toString()}`;
  if (event.type === 'query') return `query ${event.name}`;
  return `${event.type} ${event.members.map(({ name }) => name).join()}`;
}

const statuses = (cluster: Cluster): string =>
  cluster
    .members()
    .map(({ name, status }) => `${name}=${status}`)
    .join(' ');

describe('three nodes in one process', () => {
  it('form a cluster, share events and tags, answer queries, and see one leave', async () => {
    const a = await start('a', '127.84.1.1', { tags: new Map([['role', 'web']]) });
    const told = watch(a);
    const lookup = (host: string) => Promise.reject(new Error(`no such host: ${host}`));
    const [b, c] = [await start('b', '127.84.1.2'), await start('c', '127.84.1.3', { lookup })];
    const toldC = watch(c);
    expect(await b.join(['127.84.1.1'])).toBe(1);
    expect(await c.join(['b/127.84.1.2', 'nosuch.invalid'])).toBe(1);
    await until(() => [a, b, c].every((node) => statuses(node) === 'a=alive b=alive c=alive'));
    expect(told[0]).toBe('member-join a');

    b.userEvent('deploy', Buffer.from('v2'));
    await until(() => told.includes('user deploy v2') && toldC.includes('user deploy v2'));

    await b.setTags(new Map([['role', 'db']]));
    await until(() => c.members().some(({ name, tags }) => name === 'b' && tags.get('role') === 'db'));
    await until(() => told.includes('member-update b'));

    void (async () => {
      for await (const event of c.events({ filter: 'query:load' })) {
        if (event.type === 'query') c.respond(event.id, Buffer.from('0.7'));
      }
    })();
    const replies: string[] = [];
    for await (const reply of a.query({ name: 'load', requestAck: true, timeoutMs: 30_000 })) {
      replies.push(
        reply.type === 'ack' ? `ack ${reply.from}` : `${reply.from} ${Buffer.from(reply.payload)}`,
      );
      if (replies.length === 4) break;
    }
    expect(replies.sort()).toEqual(['ack a', 'ack b', 'ack c', 'c 0.7']);
    expect((await a.query({ name: 'unanswered', timeoutMs: 50 }).next()).done).toBe(true);

    await Promise.all([c.leave(), c.leave()]);
    expect(c.state).toBe('left');
    await until(() => statuses(a) === 'a=alive b=alive c=left');
    expect(told.filter((line) => line.endsWith(' c'))).toEqual(['member-join c', 'member-leave c']);
    expect(told.filter((line) => line.startsWith('user'))).toHaveLength(1);
  });

  it('see a node that stops without a leave as failed, and can force it out', async () => {
    const [a, b] = [await start('a', '127.84.2.1'), await start('b', '127.84.2.2')];
    await b.join(['127.84.2.1']);
    await until(() => statuses(a) === 'a=alive b=alive');
    await b.shutdown();
    await until(() => statuses(a) === 'a=alive b=failed');
    await a.forceLeave('b');
    expect(statuses(a)).toBe('a=alive b=left');
    await a.forceLeave('b', { prune: true });
    expect(statuses(a)).toBe('a=alive');
  });

  it('reject nodes with a different key or no key', async () => {
    const keys = [new Uint8Array(32).fill(7)];
    const [a, b] = [await start('a', '127.84.3.1', { keys }), await start('b', '127.84.3.2', { keys })];
    const stranger = await start('s', '127.84.3.3', { keys: [new Uint8Array(16).fill(8)] });
    const open = await start('o', '127.84.3.4');
    expect(await b.join(['127.84.3.1'])).toBe(1);
    await until(() => statuses(a) === 'a=alive b=alive');
    expect(a.stats().get('encrypted')).toBe('true');
    await expect(stranger.join(['127.84.3.1'])).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
    await expect(open.join(['127.84.3.1'])).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
    expect(statuses(a)).toBe('a=alive b=alive');
  });
});

describe('the lifecycle of a node', () => {
  it('does not count a join to itself, and fails to join an unused address with the message that clients match', async () => {
    const a = await start('a', '127.84.4.1');
    expect(await a.join([])).toBe(0);
    expect(await a.join(['127.84.4.1'])).toBe(0);
    await expect(a.join(['127.84.4.99:22998'])).rejects.toMatchObject({
      code: 'ERR_JOIN_FAILED',
      message:
        '1 error occurred:\n\t* Failed to join 127.84.4.99:22998: dial tcp 127.84.4.99:22998: connect: connection refused\n\n',
    });
  });

  it('refuses a second node at its address and leaves the first alone', async () => {
    const a = await start('a', '127.84.4.2');
    await expect(start('b', '127.84.4.2')).rejects.toMatchObject({ code: 'ERR_BIND' });
    expect(a.state).toBe('alive');
  });

  it('refuses settings that cannot work, and leaves the address free', async () => {
    const tags = new Map([['x', 'y'.repeat(600)]]);
    await expect(start('a', '127.84.4.3', { tags })).rejects.toThrow(
      'Encoded length of tags exceeds limit of 512 bytes',
    );
    await start('a', '127.84.4.3');
  });

  it('rejects oversized or invalid input and keeps running', async () => {
    const a = await start('a', '127.84.4.4');
    expect(() => a.userEvent('x', new Uint8Array(600))).toThrow(
      'user event exceeds configured limit of 512 bytes before encoding',
    );
    expect(() => a.query({ name: 'q', payload: new Uint8Array(2_000) })).toThrow(
      'query exceeds limit of 1024 bytes',
    );
    expect(() => a.respond(42, new Uint8Array(1))).toThrow('failed to respond to key query');
    expect(() => a.events({ filter: 'member-jion' })).toThrow('Invalid event filter: "member-jion"');
    await expect(a.setTags(new Map([['x', 'y'.repeat(600)]]))).rejects.toThrow('Encoded length of tags');
    expect(a.state).toBe('alive');
  });

  it('rejects calls after shutdown, and ends all pending operations', async () => {
    const silent = createServer((socket) => socket.on('error', () => undefined).resume()).listen(
      7946,
      '127.84.4.55',
    );
    onTestFinished(() => void silent.close());
    await once(silent, 'listening');
    const a = await start('a', '127.84.4.5');
    const events = a.events();
    const waiting = (async () => {
      const seen: string[] = [];
      for await (const event of events) seen.push(event.type);
      return seen;
    })();
    const query = a.query({ name: 'q', timeoutMs: 60_000 });
    const joining = a.join(['127.84.4.55']).catch((error: Error) => error.message);
    await once(silent, 'connection');
    await Promise.all([a.shutdown(), a.shutdown()]);
    expect(await waiting).toEqual(['member-join', 'query']);
    const replies: unknown[] = [];
    for await (const reply of query) replies.push(reply);
    expect(replies).toEqual([]);
    expect(await joining).toMatch(/shut down|error occurred/);
    await expect(a.leave()).rejects.toThrow('Leave called after Shutdown');
    await expect(a.join(['127.84.4.5'])).rejects.toThrow("Serf can't Join after Leave or Shutdown");
    expect(() => a.userEvent('x')).toThrow('the node was shut down');
    expect(a.state).toBe('shutdown');
  });

  it('shuts down when its signal aborts, before or after it started', async () => {
    const controller = new AbortController();
    const a = await start('a', '127.84.4.6', { signal: controller.signal });
    const events = a.events();
    controller.abort(new Error('enough'));
    expect(a.state).toBe('shutdown');
    await a.shutdown();
    while (!(await events.next()).done);
    await expect(start('a', '127.84.4.6', { signal: controller.signal })).rejects.toThrow('enough');
    const late = new AbortController();
    const starting = start('a', '127.84.4.6', { signal: late.signal });
    late.abort(new Error('changed my mind'));
    await expect(starting).rejects.toThrow('changed my mind');
    await start('a', '127.84.4.6');
  });

  it('shuts down completely on an internal protocol error, and reports the input that caused it', async () => {
    const fatal: string[] = [];
    const admit = (_members: unknown, merging: boolean): undefined => {
      if (merging) throw new Error('a bug of the merge policy');
    };
    const onFatal = (error: unknown, input: string): void => void fatal.push(`${error} in ${input}`);
    const a = await start('a', '127.84.4.8', { serf: { admit }, onFatal });
    const b = await start('b', '127.84.4.9');
    const events = a.events();
    const query = a.query({ name: 'q', timeoutMs: 60_000 });
    await expect(a.join(['127.84.4.9'])).rejects.toMatchObject({ code: 'ERR_BROKEN' });
    expect(fatal).toHaveLength(1);
    expect(fatal[0]).toMatch(/^Error: a bug of the merge policy in stream \d+ data, \d+ bytes: /);
    while (!(await events.next()).done);
    while (!(await query.next()).done);
    expect(a.state).toBe('shutdown');
    expect(() => a.userEvent('x')).toThrow(expect.objectContaining({ code: 'ERR_BROKEN' }));
    await expect(a.leave()).rejects.toMatchObject({ code: 'ERR_BROKEN' });
    await a.shutdown();
    expect(b.state).toBe('alive');
    await start('again', '127.84.4.8');
  });

  it('lets a callback give commands', async () => {
    const a = await start('a', '127.84.4.7');
    const dropped: string[] = [];
    const events = a.subscribe({
      capacity: 1,
      overflow: 'drop-oldest',
      onDrop: (event) => {
        dropped.push(lineOf(event));
        if (dropped.length === 1) a.userEvent('from-a-callback');
      },
    });
    await events.next();
    for (const name of ['one', 'two']) a.userEvent(name);
    expect(dropped).toEqual(['user one ', 'user two ']);
    expect(lineOf((await events.next()).value as ClusterEvent)).toBe('user from-a-callback ');
  });
});
