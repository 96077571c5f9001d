import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Running, reeveCli, spawnReeve, stopAll } from '../../support/agents.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** What a person is told on a host that is cut off: that it is this host, and not all the others. */

const HOSTS = ['one', 'two'];
const POLL = { timeout: 30_000, interval: 200 };

if (NO_NAMESPACES !== undefined) console.warn(`Skipped: hosts that are cut off, for ${NO_NAMESPACES}`);

describe.skipIf(NO_NAMESPACES !== undefined)('a host that is isolated from the network', () => {
  const agents: Running[] = [];
  let folder = '';
  let network: HostNetwork;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'reeve-cut-off-'));
    network = await namespaceNetwork(HOSTS);
    for (const host of HOSTS) {
      const flags = [`-node=${host}`, `-bind=${network.address(host)}`, '-profile=local'];
      const join = `-retry-join=${network.address('one')}`;
      const words = ['run', ...flags, join, '-retry-interval=1s', socket(host)];
      agents.push(spawnReeve(words, { within: network.enter(host) }));
    }
    await until(async () => (await members()).stdout.match(/alive/g)?.length === 2, {
      limitMs: POLL.timeout,
      pollMs: POLL.interval,
    });
    // An agent reports silence only after its first gossip, which the other host sends when its join completes.
    await until(() => agents[1].output().includes('Join completed'), {
      limitMs: POLL.timeout,
      context: agents[1].output,
    });
  }, 120_000);

  afterAll(async () => {
    await stopAll();
    network?.close();
    removeFolder(folder);
  });

  // Also after a test that failed.
  beforeEach(() => network.link('one', true));

  const socket = (host: string): string => `-rpc-socket=${folder}/${host}.sock`;
  const log = (): string => agents[0].output();

  /** What `members` and `info` print on the host that loses its network. */
  const agent = (command: string) => reeveCli([command, `-rpc-addr=unix:${folder}/one.sock`]);
  const members = () => agent('members');

  function ip(...words: string[]): void {
    const [program = '', ...args] = [...network.enter('one'), 'ip', ...words];
    execFileSync(program, args, { stdio: 'pipe' });
  }

  it('reports a link that is down in members, info and the log, and reports the recovery', async () => {
    await expect.poll(async () => (await members()).stderr, POLL).toBe('');
    await expect.poll(async () => (await agent('info')).stdout.includes('network:'), POLL).toBe(false);
    const before = log().length;
    const told = (): string => log().slice(before);
    network.link('one', false);
    const lost = /^Warning: this node has lost its address 10\.77\.1\.2: eth0 is down/m;
    // The kernel publishes a change of the link state asynchronously.
    await expect.poll(async () => lost.test((await members()).stderr), POLL).toBe(true);
    expect((await members()).stdout).toMatch(/^two /m);
    await expect
      .poll(
        async () => (await members()).stderr.includes('Warning: this node has received no gossip since '),
        POLL,
      )
      .toBe(true);
    expect((await agent('info')).stdout).toMatch(
      /network:\n\taddress = this node has lost .*\n\tpeers = this node has received no gossip/,
    );
    await expect.poll(told, POLL).toContain('[WARN] agent: this node has received no gossip since ');
    await expect
      .poll(() => told().match(/\[WARN\] agent: this node has lost its address/g)?.length, POLL)
      .toBe(1);
    network.link('one', true);
    await expect
      .poll(told, POLL)
      .toContain('[INFO] agent: this node is receiving traffic from other members again');
    await expect.poll(told, POLL).toContain('[INFO] agent: this node has regained its network address');
    await expect.poll(async () => (await members()).stdout.match(/alive/g)?.length, POLL).toBe(2);
    await expect.poll(async () => (await members()).stderr, POLL).toBe('');
  }, 90_000);

  it('reports when only its address was removed', async () => {
    // Of another subnet: the kernel takes the other addresses of a subnet away with its first one.
    ip('address', 'replace', '10.78.1.9/24', 'dev', 'eth0');
    ip('address', 'del', '10.77.1.2/24', 'dev', 'eth0');
    try {
      expect((await members()).stderr).toContain('10.77.1.2: eth0 no longer has that address');
    } finally {
      ip('address', 'replace', '10.77.1.2/24', 'dev', 'eth0');
    }
    expect((await members()).stderr).not.toContain('lost its address');
  }, 60_000);
});
