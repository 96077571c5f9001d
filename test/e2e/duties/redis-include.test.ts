// The script of the redis recipe keeps its include in redis.conf. The servers are real, and there are no agents.

import { appendFileSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { includerOf, removeAddedInclude } from '../../../src/recipes/added-include.ts';
import { ScriptedServers } from '../../support/redis/script.ts';
import { NO_REDIS, type RedisServer } from '../../support/redis/server.ts';

if (NO_REDIS !== undefined) console.warn(`Skipped: the include of the redis recipe, because ${NO_REDIS}`);

describe.skipIf(NO_REDIS !== undefined)('the replication check of the redis recipe', () => {
  let set: ScriptedServers;
  let a: RedisServer;
  let b: RedisServer;
  const configOf = (server: RedisServer): string => readFileSync(server.configFile, 'utf8');

  async function restart(server: RedisServer): Promise<void> {
    await server.kill();
    server.erase();
    await server.startAgain();
  }

  beforeEach(async () => {
    set = new ScriptedServers();
    ({ a, b } = set);
    set.candidates = [a, b];
    await set.start();
    await set.promote(a);
    await set.write(a, 'first', b);
  });
  afterEach(() => set.close());

  it('makes a primary restart detached, until the include is removed', async () => {
    const original = configOf(a).trimEnd();
    writeFileSync(a.configFile, original);
    expect(await set.follow(a, a)).toEqual({ ok: true, output: expect.not.stringContaining('include') });
    await restart(a);
    expect(await a.info('master_port')).toBe('0');
    expect(await b.run('GET', 'first')).toBe('1');
    expect(includerOf(set.targetOf(a))).toBe(a.configFile);
    await removeAddedInclude(set.targetOf(a), a.configFile, process.env['PATH']);
    expect(configOf(a)).toBe(`${original}\n`);
  });

  it('makes a replica restart detached after CONFIG REWRITE, and adds the include only when it is needed', async () => {
    await set.follow(b, a);
    await b.run('CONFIG', 'REWRITE');
    await set.follow(b, a);
    const repaired = configOf(b);
    await b.run('CONFIG', 'REWRITE');
    await set.follow(b, a);
    expect(configOf(b).match(/^include/gm)).toEqual(repaired.match(/^include/gm));
    await restart(b);
    expect(await b.info('master_port')).toBe('0');
  });

  it('leaves a redis.conf unchanged that reaches the file through a pattern and another file', async () => {
    writeFileSync(`${b.configFile}.site`, `INCLUDE '${set.targetOf(b)}'\r\n`);
    appendFileSync(b.configFile, `include ${b.configFile}.s*\nloglevel notice\n`);
    const before = configOf(b);
    expect(await set.follow(b, a)).toEqual({ ok: true, output: expect.not.stringContaining('include') });
    expect(configOf(b)).toBe(before);
  });

  it('warns about a redis.conf that it must not change, until the operator adds the line', async () => {
    renameSync(b.configFile, `${b.configFile}.managed`);
    symlinkSync(`${b.configFile}.managed`, b.configFile);
    expect(await set.follow(b, a)).toEqual({
      ok: false,
      output: expect.stringMatching(/replicates from .* Cannot add the line 'include /),
    });
    appendFileSync(b.configFile, `include ${set.targetOf(b)}\n`);
    expect(await set.follow(b, a)).toEqual({ ok: true, output: expect.not.stringContaining('include') });
  });

  it('adds no include on a node of Redis Cluster, which would not start with it', async () => {
    appendFileSync(b.configFile, 'cluster-enabled yes\n');
    await restart(b);
    const before = configOf(b);
    await set.follow(b, a);
    expect(configOf(b)).toBe(before);
  });

  it('passes with a note if it cannot see redis.conf, as in a container', async () => {
    rmSync(b.configFile);
    expect(await set.follow(b, a)).toEqual({ ok: true, output: expect.stringContaining('Cannot read') });
  });
});
