import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findProgram } from '../../src/recipes/checker.ts';
import { reeveCommand, waitFor } from '../interop/helpers.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../support/host/network.ts';

/** What follows a duty, on hosts of their own: the real Redis and a shared address, both by their recipes. */

const HOSTS = ['db1', 'db2', 'db3'] as const;
const SHARED = '10.99.0.1';
const missing =
  NO_NAMESPACES ??
  (findProgram('redis-server', process.env['PATH']) === undefined
    ? 'want of redis-server (on Debian: apt-get install --no-install-recommends redis-server)'
    : undefined);

if (missing !== undefined) console.warn(`Skipped: what follows a duty, for ${missing}`);

describe.skipIf(missing !== undefined)('duty recipes', () => {
  const processes = new Map<string, ChildProcess[]>();
  const folder = mkdtempSync(join(tmpdir(), 'reeve-duty-'));
  let network: HostNetwork;

  const on = (host: string, ...words: string[]): string => {
    const [program = '', ...args] = [...network.enter(host), ...words];
    return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  };
  const agent = (host: string, ...words: string[]): string =>
    on(host, ...reeveCommand(), ...words, `-rpc-addr=unix:${folder}/${host}.sock`);
  const redis = (host: string, ...words: string[]): string => on(host, 'redis-cli', ...words).trim();

  const start = (host: string, words: readonly string[]): void => {
    const script = `exec "$0" "$@" >>${folder}/${host}.log 2>&1`;
    const [program = '', ...args] = [...network.enter(host), 'sh', '-c', script, ...words];
    const child = spawn(program, args, { stdio: 'ignore' });
    processes.set(host, [...(processes.get(host) ?? []), child]);
  };
  const kill = async (host: string): Promise<void> => {
    for (const child of processes.get(host) ?? []) {
      const gone = new Promise((resolve) => child.once('exit', resolve));
      if (child.exitCode === null && child.signalCode === null && child.kill('SIGKILL')) await gone;
    }
    processes.delete(host);
  };

  beforeAll(async () => {
    network = await namespaceNetwork(HOSTS);
    for (const host of HOSTS) {
      const at = join(folder, host);
      mkdirSync(join(at, 'conf'), { recursive: true });
      const target = join(at, 'reeve.conf');
      const add = ['recipe', 'add', 'redis', `-config-dir=${at}/conf`, '-target', target, '-systemd=false'];
      on(host, ...reeveCommand(), ...add);
      const vip = ['address', '-name=vip', `-config-dir=${at}/conf`, '-set', `address=${SHARED}/32`];
      on(host, ...reeveCommand(), 'recipe', 'add', ...vip, '-set', 'grace=2s');
      const duties = { redis: { grace: '2s', quorum: '50%' } };
      writeFileSync(`${at}/conf/duties.json`, JSON.stringify({ duties }));
      writeFileSync(
        `${at}/redis.conf`,
        `bind 0.0.0.0\nprotected-mode no\nsave ""\nrepl-diskless-sync-delay 0\ndir ${at}\n`,
      );
      start(host, ['redis-server', `${at}/redis.conf`]);
      const flags = [
        `-node=${host}`,
        `-bind=${network.address(host)}`,
        '-profile=local',
        `-config-dir=${at}/conf`,
      ];
      const more = [`-rpc-socket=${folder}/${host}.sock`, '-retry-interval=1s'];
      start(host, [...reeveCommand(), 'run', ...flags, ...more, `-retry-join=${network.address('db1')}`]);
    }
  }, 120_000);

  afterAll(async () => {
    for (const host of HOSTS) await kill(host);
    network?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  /** The hosts that run, with whom each Redis follows: nobody for a primary. */
  const followed = (): Record<string, string> =>
    Object.fromEntries(
      [...processes.keys()].map((host) => {
        const [role = '', primary = ''] = redis(host, 'role').split('\n');
        return [host, role === 'master' ? 'nobody' : primary];
      }),
    );
  const hasAddress = (host: string): boolean => on(host, 'ip', 'address', 'show').includes(`inet ${SHARED}/`);
  const holders = (): string[] => [...processes.keys()].filter(hasAddress);

  /** The one that all others follow; not `former`. */
  const primary = (former?: string): Promise<string> =>
    waitFor(
      'all to follow one new primary',
      () => {
        const found = followed();
        const name = Object.keys(found).find((host) => found[host] === 'nobody' && host !== former);
        const address = name === undefined ? '' : network.address(name);
        const isFollowed = Object.entries(found).every(([host, whom]) => host === name || whom === address);
        return isFollowed ? name : undefined;
      },
      60_000,
    );

  it('one Redis is the primary and the others are replicas, also after the duty moves or its host dies', async () => {
    const first = await primary();
    redis(first, 'set', 'told', 'once');
    const second = HOSTS.find((host) => host !== first) ?? '';
    await waitFor('the replica to have the key', () => redis(second, 'get', 'told') === 'once');
    agent(first, 'duty', 'move', 'redis', second);
    expect(await primary(first)).toBe(second);
    redis(second, 'set', 'told', 'twice');
    // Either replica may be promoted next.
    await waitFor('every replica to have the new value', () =>
      HOSTS.every((host) => redis(host, 'get', 'told') === 'twice'),
    );
    await kill(second);
    const third = await primary(second);
    expect(redis(third, 'get', 'told')).toBe('twice');
  });

  it('a virtual IP is on one host, never on two', async () => {
    const first = await waitFor('the address', () => {
      const found = holders();
      return found.length === 1 && found[0];
    });
    const next = [...processes.keys()].find((host) => host !== first) ?? '';
    agent(first, 'duty', 'move', 'vip', next);
    // The new holder is read first. In the other order, a move between the two reads would look like an overlap.
    await waitFor('the address to move', () => hasAddress(next));
    expect(holders()).toEqual([next]);
  });
});
