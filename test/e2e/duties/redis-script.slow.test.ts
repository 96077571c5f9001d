import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DETACHED, ScriptedServers } from '../../support/redis/script.ts';
import { NO_REDIS, REDIS_PORT, type RedisServer } from '../../support/redis/server.ts';
import { until } from '../../support/until.ts';

/** The script of the redis recipe against real servers, without agents. */

if (NO_REDIS !== undefined) console.warn(`Skipped: the script of the redis recipe, because ${NO_REDIS}`);

let set: ScriptedServers;
let a: RedisServer;
let b: RedisServer;
let c: RedisServer;

function create(password?: string): void {
  set = new ScriptedServers(password);
  ({ a, b, c } = set);
}

beforeEach(() => create());
afterEach(() => set.close());

const failure = (text: string) => ({ ok: false, output: expect.stringContaining(text) });
const detach = (server: RedisServer) => server.run(...DETACHED.split(' '));

async function restart(server: RedisServer, ...lines: readonly string[]): Promise<void> {
  await server.kill();
  await server.start(...lines);
}

/** Returns the rank as an integer that keeps its order. The fraction always has the same number of digits. */
async function rank(server: RedisServer): Promise<bigint> {
  const run = await set.event(server, 'rank');
  expect(run).toMatchObject({ ok: true });
  return BigInt(run.output.replace('.', ''));
}

describe.skipIf(NO_REDIS !== undefined)('installing the redis recipe', () => {
  it('promotes only the server that has data, and then attaches the empty servers', async () => {
    await set.start();
    await set.write(b, 'orders');
    expect(await set.event(b, 'lost')).toMatchObject({ ok: true });
    expect(await b.info('role')).toBe('master');
    expect(await set.event(a, 'rank')).toEqual(failure(`${b.address} has newer data`));
    expect(await set.event(a, 'acquired')).toEqual(failure(`${b.address} has newer data`));
    await set.promote(b);
    await set.replicated('orders', a, c);
    await until('the check to pass', async () => (await set.follow(b, b)).ok);
    expect(await set.follow(a, b)).toMatchObject({ ok: true });
    expect(await b.run('DBSIZE')).toBe('1');
  });

  it('changes nothing if two servers have diverged, until the operator flushes one', async () => {
    await set.start();
    await b.run('REPLICAOF', a.address, REDIS_PORT);
    await set.write(a, 'shared', b);
    await b.run('REPLICAOF', 'NO', 'ONE');
    await set.write(a, 'left');
    await set.write(b, 'right');
    for (const server of [a, b, c]) expect(await set.event(server, 'acquired')).toEqual(failure('unrelated'));
    expect(await set.follow(b, a)).toEqual(failure('unrelated'));
    expect([await a.info('role'), await b.info('role')]).toEqual(['master', 'master']);
    await b.run('FLUSHALL');
    await set.promote(a);
    await set.replicated('left', b, c);
  });

  it('makes an empty primary give way to a server with data that joins later', async () => {
    await set.start();
    await set.write(c, 'orders');
    set.candidates = [a, b];
    await set.promote(a);
    set.candidates = [a, b, c];
    expect(await set.follow(c, a)).toEqual(failure('has newer data than the primary'));
    expect(await set.event(a, 'verify')).toEqual(failure(`${c.address} has data`));
    await set.promote(c);
    await set.replicated('orders', a, b);
  });

  it('waits for a server that has not started yet', async () => {
    await a.start(DETACHED);
    expect(await set.event(a, 'rank')).toEqual(failure('Waiting for a server that may have newer data'));
    expect(await set.event(b, 'rank')).toEqual(failure(`Cannot use Redis at ${b.address}`));
  });

  it('does not print the password if the server rejects CONFIG', async () => {
    await set.close();
    create('secret');
    await set.start(DETACHED, 'masterauth secret', 'rename-command CONFIG ""');
    expect(await set.event(a, 'acquired')).toEqual({
      ok: true,
      output: expect.not.stringContaining('secret'),
    });
    await set.write(a, 'first', b, c);
  });

  it('works with a password, with stale reads disabled, and with a single database', async () => {
    await set.close();
    create('p"a ss\'$word');
    await set.startReplicating('replica-serve-stale-data no', 'databases 1');
    await a.kill();
    await set.promote(b);
    await set.write(b, 'second', c);
    expect(await b.run('CONFIG', 'GET', 'replica-serve-stale-data')).toMatch(/no$/);
  });
});

describe.skipIf(NO_REDIS !== undefined)('failover with the redis recipe', () => {
  it('prefers the replica with more data, and copies that data if another replica is chosen', async () => {
    await set.startReplicating();
    await set.event(a, 'verify');
    await set.write(a, 'verified', b);
    await detach(b);
    await set.write(a, 'second', c);
    await a.kill();
    expect(await rank(c)).toBeGreaterThan(await rank(b));
    await set.promote(b);
    expect(await b.run('GET', 'second')).toBe('1');
    await set.write(b, 'third', c);
  });

  it.each(['empty', 'from an old snapshot'])('does not promote a primary that restarts %s', async (how) => {
    await set.startReplicating();
    if (how !== 'empty') await a.run('SAVE');
    await set.write(a, 'second', b, c);
    await restart(a, DETACHED);
    expect(await set.event(a, 'verify')).toEqual(failure('has restarted'));
    expect(await set.event(a, 'acquired')).toEqual(failure('has newer data'));
    await set.promote(b);
    await set.replicated('second', a, b, c);
  });

  it('attaches a former primary with unreplicated writes that missed two promotions', async () => {
    await set.startReplicating();
    await Promise.all([detach(b), detach(c)]);
    await a.run('SET', 'unreplicated', 'x'.repeat(10_000));
    await a.run('SAVE');
    await a.kill();
    await set.promote(b);
    await set.write(b, 'second', c);
    await set.promote(c);
    await a.start();
    expect(await set.follow(b, a)).toEqual(failure('has newer data than the primary'));
    await set.follow(a, c);
    await set.replicated('second', a);
    expect(await a.run('EXISTS', 'unreplicated')).toBe('0');
  });

  it('finds the last primary after all servers restart from append-only files', async () => {
    const persistence = ['appendonly yes', 'appendfsync always'];
    await set.startReplicating(...persistence);
    for (const server of [b, c]) {
      await until('the first rewrite', async () => (await server.info('aof_rewrite_in_progress')) === '0');
      await server.kill();
    }
    await set.write(a, 'second');
    await a.kill();
    set.candidates = [b, c];
    await set.start(DETACHED, ...persistence);
    expect(await set.event(b, 'rank')).toEqual(failure('Waiting for a server that may have newer data'));
    await a.start(DETACHED, ...persistence);
    expect(await set.event(b, 'rank')).toEqual(failure(`${a.address} has newer data`));
    await set.promote(a);
    await set.replicated('second', b, c);
  });

  it('stops a primary whose agent was killed, and requires a replica if there are voters', async () => {
    await set.startReplicating();
    set.candidates = [b, c];
    await set.promote(b, { REEVE_DUTY_VOTERS: 'a,b,c' });
    expect(await a.run('SET', 'late', '1')).toContain('READONLY');
    await Promise.all([a.kill(), c.kill()]);
    await until('writes to be rejected', async () => (await b.run('SET', 'x', '1')).includes('NOREPLICAS'));
    expect(await set.follow(b, b)).toEqual(failure('rejects writes'));
    expect(await set.event(b, 'verify', { REEVE_DUTY_VOTERS: 'a,b,c' })).toMatchObject({ ok: true });
  });

  it('loses no write during a planned move', async () => {
    await set.startReplicating();
    // The client exits with an error when it is disconnected.
    const writer = a.run('-r', '3000', 'INCR', 'count').catch((error: { stdout: string }) => error.stdout);
    await until('the first write', async () => (await a.run('EXISTS', 'count')) === '1');
    const planned = { REEVE_DUTY_REASON: 'handover', REEVE_DUTY_SUCCESSOR: b.address };
    expect(await set.event(a, 'lost', planned)).toMatchObject({ ok: true });
    await set.promote(b);
    const accepted = (await writer).split('\n').filter((reply) => /^\d+$/.test(reply));
    expect(await b.run('GET', 'count')).toBe(accepted.at(-1));
  });

  it('promotes a replica that has received nothing since its full synchronization', async () => {
    await set.start(DETACHED);
    set.candidates = [a];
    await set.promote(a);
    await set.write(a, 'first');
    set.candidates = [a, b];
    await set.follow(b, a);
    await set.replicated('first', b);
    await a.kill();
    expect(await set.event(b, 'rank')).toMatchObject({ ok: true });
  });

  it('promotes a replica that has reached maxmemory', async () => {
    await set.startReplicating();
    await b.run('CONFIG', 'SET', 'maxmemory', '1');
    await a.kill();
    await set.promote(b);
    expect(await set.event(b, 'verify')).toMatchObject({ ok: true });
  });

  it('does not undo FLUSHALL when a replica with the old data returns', async () => {
    await set.startReplicating();
    await detach(c);
    await a.run('FLUSHALL');
    expect(await set.event(a, 'verify')).toMatchObject({ ok: true });
    expect(await a.run('-n', '15', 'EXISTS', 'reeve:primary')).toBe('1');
    await set.follow(c, a);
    await until('the replica to be empty', async () => (await c.run('DBSIZE')) === '0');
  });
});

describe.skipIf(NO_REDIS !== undefined)('clients of the redis recipe', () => {
  const connectTo = (...servers: readonly RedisServer[]) =>
    Promise.all(servers.flatMap((one) => [one.connect('PING'), one.connect('SUBSCRIBE', 'news')]));
  const countOpen = async (clients: readonly (() => Promise<boolean>)[]) =>
    (await Promise.all(clients.map((isOpen) => isOpen()))).filter(Boolean).length;

  it.each(['handover', 'lost'])('are disconnected at every change of role after %s', async (reason) => {
    await set.startReplicating();
    const first = await connectTo(a);
    await set.event(a, 'lost', { REEVE_DUTY_REASON: reason });
    expect(await countOpen(first)).toBe(0);
    // A client that reconnects at once still finds the former primary.
    const second = await connectTo(a, b, c);
    await set.promote(b);
    expect(await countOpen(second)).toBe(0);
  });

  it('stay connected while no role changes', async () => {
    await set.startReplicating();
    const clients = await connectTo(a, b);
    await set.promote(a);
    await set.event(b, 'lost');
    await set.follow(b, a);
    expect(await countOpen(clients)).toBe(4);
  });
});

describe.skipIf(NO_REDIS !== undefined)('error replies and the redis recipe', () => {
  it.each(['current', 'lagging'])('replaces a primary that cannot save with a %s replica', async (state) => {
    await set.startReplicating();
    if (state === 'lagging') await Promise.all([detach(b), detach(c)]);
    await set.write(a, 'second');
    await a.breakDisk();
    expect(await set.check('server', a, a)).toEqual(failure('MISCONF'));
    await set.event(a, 'lost');
    expect(await set.event(a, 'rank')).toEqual(failure('MISCONF'));
    await set.promote(b);
    await set.replicated('second', b, c);
    await set.write(b, 'third', c);
    await set.follow(a, b);
    expect(await a.run('CONFIG', 'GET', 'stop-writes-on-bgsave-error')).toMatch(/yes$/);
    await a.repairDisk();
    await set.follow(a, b);
    await set.replicated('third', a);
  });

  it('keeps a primary that accepts writes although it cannot save', async () => {
    await set.startReplicating('stop-writes-on-bgsave-error no');
    await a.breakDisk();
    expect(await set.check('server', a, a)).toMatchObject({ ok: true });
  });

  it('stops a script that blocks the server', async () => {
    await a.start('lua-time-limit 10');
    const script = a.run('EVAL', 'while true do end', '0');
    await until('the script to block', async () => (await a.run('PING')).includes('BUSY'));
    expect(await set.check('server', a, a)).toEqual(failure('BUSY'));
    expect(await script).toContain('killed');
  });

  it.each([
    ['maxmemory', 'maxmemory'],
    ['maxclients', 'max number of clients'],
  ])('reports a primary that has reached %s, but keeps it', async (limit, text) => {
    await set.startReplicating();
    await a.run('CONFIG', 'SET', limit, '1');
    expect(await set.follow(a, a)).toEqual(failure(text));
    expect(await set.check('server', a, a)).toMatchObject({ ok: true });
    expect(await set.event(a, 'verify')).toMatchObject({ ok: true });
  });
});

describe.skipIf(NO_REDIS !== undefined)('replicas of the redis recipe', () => {
  it('attaches a replica that was away for longer than repl-backlog-ttl', async () => {
    await set.startReplicating();
    await b.run('SAVE');
    await Promise.all([b.kill(), c.kill()]);
    await a.run('CONFIG', 'SET', 'min-replicas-to-write', '1');
    await a.expireBacklog();
    await b.start(DETACHED);
    expect(await set.follow(b, a)).toEqual(failure('not synchronized'));
    await set.write(a, 'second', b);
  });

  it('keeps the writes that a primary accepted after its backlog expired', async () => {
    await set.startReplicating('repl-ping-replica-period 3600');
    await Promise.all([detach(b), detach(c)]);
    await a.expireBacklog();
    await set.write(a, 'second');
    await set.event(a, 'verify');
    await set.promote(b);
    expect(await b.run('GET', 'second')).toBe('1');
  });

  it('prefers the lower replica-priority, even if that replica lags', async () => {
    await set.startReplicating();
    await b.run('CONFIG', 'SET', 'replica-priority', '10');
    await detach(b);
    await set.write(a, 'second', c);
    await a.kill();
    expect(await rank(b)).toBeGreaterThan(await rank(c));
  });

  it('copies the data of a server with replica-priority 0 if no other server has it', async () => {
    await set.startReplicating();
    await c.run('CONFIG', 'SET', 'replica-priority', '0');
    await detach(c);
    await Promise.all([a.kill(), b.kill()]);
    await b.start(DETACHED);
    expect(await set.event(c, 'rank')).toEqual(failure('replica-priority 0'));
    expect(await set.check('server', b, b)).toMatchObject({ ok: true });
    await set.promote(b);
    expect(await b.run('GET', 'first')).toBe('1');
  });

  it("corrects a replica that follows a server whose address begins with the primary's address", async () => {
    await set.startReplicating();
    await c.run('REPLICAOF', b.address, REDIS_PORT);
    await set.write(a, 'second', b, c);
    await set.follow(c, a);
    expect(await c.info('master_host')).toBe(a.address);
  });

  it('corrects a replica that uses the wrong port of the primary', async () => {
    await set.startReplicating();
    await b.run('REPLICAOF', a.address, '6398');
    await set.follow(b, a);
    expect(await b.info('master_port')).toBe(REDIS_PORT);
  });
});
