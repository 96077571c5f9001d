import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { HistoryPage } from '../../src/api/history.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../support/host/network.ts';

/** What `reeve why` says of real faults on real hosts. Many more, in virtual time: test/unit/features/why. */

const ROOT = join(import.meta.dirname, '../..');
const AGENT = join(ROOT, 'dist/bin/agent.js');
const HOSTS = ['web1', 'web2', 'web3', 'web4', 'db1', 'db2'];

if (NO_NAMESPACES !== undefined) console.warn(`Skipped: reasons of real faults, for ${NO_NAMESPACES}`);

describe.skipIf(NO_NAMESPACES !== undefined)('reeve why', () => {
  const agents = new Map<string, ChildProcess>();
  let folder = '';
  let network: HostNetwork;

  beforeAll(async () => {
    execFileSync(process.execPath, [join(ROOT, 'scripts/build.mjs'), '--if-stale'], { stdio: 'pipe' });
    folder = mkdtempSync(join(tmpdir(), 'reeve-why-'));
    network = await namespaceNetwork(HOSTS);
    for (const host of HOSTS) start(host);
    for (const host of HOSTS) await until(() => agent(host, 'members').match(/alive/g)?.length, HOSTS.length);
  }, 120_000);

  afterAll(async () => {
    for (const host of agents.keys()) await kill(host);
    network?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  function start(host: string): void {
    const flags = [
      `-node=${host}`,
      `-bind=${network.address(host)}`,
      `-state-dir=${folder}/${host}`,
      `-rpc-socket=${folder}/${host}.sock`,
      `-retry-join=${network.address('web1')}`,
      '-retry-interval=1s',
    ];
    const [program = '', ...words] = [...network.enter(host), process.execPath, AGENT, 'run', ...flags];
    agents.set(host, spawn(program, words, { stdio: 'ignore' }));
  }

  async function kill(host: string): Promise<void> {
    const one = agents.get(host);
    if (one === undefined || one.exitCode !== null || one.signalCode !== null) return;
    const gone = new Promise((resolve) => one.once('exit', resolve));
    if (one.kill('SIGKILL')) await gone;
  }

  /** What a command prints on a host; nothing where it fails. */
  function agent(host: string, ...words: string[]): string {
    const [command = '', ...rest] = words;
    const line = [AGENT, command, `-rpc-addr=unix:${folder}/${host}.sock`, ...rest];
    try {
      return execFileSync(process.execPath, line, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    } catch {
      return '';
    }
  }

  it('distinguishes a killed process from a host that receives no traffic', async () => {
    await kill('db1');
    network.cut(['db2'], 'incoming');
    await until(
      () => agent('web2', 'why', 'db1').split('\n')[0],
      /^db1 failed at .* the agent is not running\.$/,
    );
    const verdict = (): string | undefined => {
      // Without events to gossip, db2 may send its last datagram to web2 before web2 has declared db2 dead.
      agent('db2', 'event', 'traffic');
      return agent('web2', 'why', 'db2').split('\n')[0];
    };
    await until(verdict, /its packets arrive, but the agent does not answer\.$/);
    expect(agent('web2', 'why', 'db2')).toMatch(
      /\n {2}- On 10\.77\.6\.2: allow inbound UDP and TCP on port 7946/,
    );
    await until(() => agent('db2', 'why', 'web1').split('\n')[0], /^This node has received no gossip since /);
    network.heal();
  }, 90_000);

  it('keeps its history after kill -9', async () => {
    const read = (): HistoryPage =>
      JSON.parse(agent('web1', 'history', '-limit=0', '-json') || '{"entries":[]}');
    const failure = () => read().entries.find(({ type, node }) => type === 'failed' && node === 'db1');
    await until(() => failure() !== undefined, true);
    const before = failure();
    await until(
      () => readFileSync(join(folder, 'web1/history.jsonl'), 'utf8'),
      /^(?=.*"type":"failed").*"node":"db1"/m,
    );
    await kill('web1');
    start('web1');
    const starts = () => read().entries.filter(({ type }) => type === 'start');
    await until(() => starts().length, 2);
    expect(read().entries).toContainEqual(before);
    expect(starts().at(-1)?.text).toMatch(/^the previous run ended unexpectedly after /);
  }, 60_000);
});

/** Waits until `look` finds `wanted`; an error shows what it found last. */
async function until<T>(look: () => T, wanted: T | RegExp): Promise<void> {
  const check = (): void => {
    if (wanted instanceof RegExp) expect(look()).toMatch(wanted);
    else expect(look()).toEqual(wanted);
  };
  await vi.waitFor(check, { timeout: 45_000, interval: 300 });
}
