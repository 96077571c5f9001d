import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { HistoryPage } from '../../../src/api/history.ts';
import { kill, reeveOutput, spawnReeve, stopAll } from '../../support/agents.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** What `reeve why` says of real faults on real hosts. Many more, in virtual time: test/unit/features/why. */

const HOSTS = ['web1', 'web2', 'web3', 'web4', 'db1', 'db2'];
const POLL = { timeout: 45_000, interval: 300 };

if (NO_NAMESPACES !== undefined) console.warn(`Skipped: reasons of real faults, for ${NO_NAMESPACES}`);

describe.skipIf(NO_NAMESPACES !== undefined)('reeve why', () => {
  const agents = new Map<string, ChildProcess>();
  let folder = '';
  let network: HostNetwork;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'reeve-why-'));
    network = await namespaceNetwork(HOSTS);
    for (const host of HOSTS) start(host);
    for (const host of HOSTS)
      await until(() => agent(host, 'members').match(/alive/g)?.length === HOSTS.length, {
        limitMs: POLL.timeout,
        pollMs: POLL.interval,
      });
  }, 120_000);

  afterAll(async () => {
    await stopAll();
    network?.close();
    removeFolder(folder);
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
    agents.set(host, spawnReeve(['run', ...flags], { within: network.enter(host) }));
  }

  /** What a command prints on a host; nothing where it fails. */
  function agent(host: string, ...words: string[]): string {
    const [command = '', ...rest] = words;
    try {
      return reeveOutput([command, `-rpc-addr=unix:${folder}/${host}.sock`, ...rest]);
    } catch {
      return '';
    }
  }

  it('distinguishes a killed process from a host that receives no traffic', async () => {
    await kill(agents.get('db1'));
    network.cut(['db2'], 'incoming');
    await expect
      .poll(() => agent('web2', 'why', 'db1').split('\n')[0], POLL)
      .toMatch(/^db1 failed at .* the agent is not running\.$/);
    const verdict = (): string | undefined => {
      // Without events to gossip, db2 may send its last datagram to web2 before web2 has declared db2 dead.
      agent('db2', 'event', 'traffic');
      return agent('web2', 'why', 'db2').split('\n')[0];
    };
    await expect.poll(verdict, POLL).toMatch(/its packets arrive, but the agent does not answer\.$/);
    expect(agent('web2', 'why', 'db2')).toMatch(
      /\n {2}- On 10\.77\.6\.2: allow inbound UDP and TCP on port 7946/,
    );
    await expect
      .poll(() => agent('db2', 'why', 'web1').split('\n')[0], POLL)
      .toMatch(/^This node has received no gossip since /);
    network.heal();
  }, 90_000);

  it('keeps its history after kill -9', async () => {
    const read = (): HistoryPage =>
      JSON.parse(agent('web1', 'history', '-limit=0', '-json') || '{"entries":[]}');
    const failure = () => read().entries.find(({ type, node }) => type === 'failed' && node === 'db1');
    await expect.poll(() => failure() !== undefined, POLL).toBe(true);
    const before = failure();
    await expect
      .poll(() => readFileSync(join(folder, 'web1/history.jsonl'), 'utf8'), POLL)
      .toMatch(/^(?=.*"type":"failed").*"node":"db1"/m);
    await kill(agents.get('web1'));
    start('web1');
    const starts = () => read().entries.filter(({ type }) => type === 'start');
    await expect.poll(() => starts().length, POLL).toBe(2);
    expect(read().entries).toContainEqual(before);
    expect(starts().at(-1)?.text).toMatch(/^the previous run ended unexpectedly after /);
  }, 60_000);
});
