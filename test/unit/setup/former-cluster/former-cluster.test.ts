import { readdirSync, rmSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { checkBeforeAdmission } from '../../../../src/setup/former-cluster/former-cluster.ts';
import { readHost } from '../../../../src/setup/host/host.ts';
import { sleep } from '../../../../src/system/timers.ts';
import { needs } from '../../../support/machine.ts';
import { fakeContext } from '../../cli/fake-context.ts';
import { FakeHost, KEY, SEED, TOKEN } from '../fake-host.ts';

// The commands reach systemd, other processes and the network only through these functions. `FakeHost` scripts them.
const mocking = vi.hoisted(() => (...names: string[]) => async (original: () => Promise<object>) => ({
  ...(await original()),
  ...Object.fromEntries(names.map((name) => [name, vi.fn()])),
}));
vi.mock('node:child_process', mocking('spawnSync'));
vi.mock('node:os', mocking('networkInterfaces'));
vi.mock('../../../../src/system/programs/local-agents.ts', mocking('processesHere'));
vi.mock('../../../../src/setup/join/probe.ts', mocking('probe', 'ping'));
vi.mock('../../../../src/system/systemd/installed-unit.ts', mocking('hasServiceUnit'));
vi.mock('../../../../src/system/programs/processes.ts', mocking('ownerOfPort'));
vi.mock('../../../../src/system/systemd/systemctl.ts', mocking('systemctl', 'unitProperties'));
vi.mock('../../../../src/system/timers.ts', mocking('sleep'));

function hostThatLeft(config: object = {}, fragment: object = {}): FakeHost {
  const host = new FakeHost(config);
  host.write('keyring', [KEY]);
  host.write('cluster.json', { keyring_file: host.path('keyring'), ...fragment });
  host.write('../state/peers.json', { peers: [], left: true });
  for (const name of [
    'settings.json',
    'catch-up.json',
    'duties.json',
    'serf.snapshot',
    'handler-members.jsonl',
  ])
    host.write(`../state/${name}`, '');
  return host;
}

describe('init on a host that has left', () => {
  it('keeps the key, says so, and names the command for a separate cluster', async () => {
    const host = hostThatLeft();
    const { code, stderr } = await host.run('init');
    expect([code, host.json('keyring')]).toEqual([0, [KEY]]);
    expect(stderr).toMatch(/keeps that cluster's gossip key.* merge/);
    expect(stderr).toContain(`settings, run: reeve init -new-cluster -config-dir=${host.directory}\n`);
  });

  it('names the steps without which that command would refuse', async () => {
    const { stderr } = await hostThatLeft({ retry_join: [SEED] }).run('init');
    expect(stderr).toMatch(/reeve leave.*remove the setting 'retry_join' \(\S+agent.json:1\)/);
  });

  it.each([{ left: true }, { peers: [{ name: 'seed' }] }])(
    'warns after a rename has set %j aside, until the host has a new key',
    async (saved) => {
      const host = hostThatLeft();
      host.write('../state/peers.json', { peers: [] });
      host.write('../state/set-aside/20260101T000000Z/peers.json', saved);
      expect((await host.run('init')).stderr).toContain('init -new-cluster');
      await host.succeed('init', '-new-cluster');
      await host.succeed('init');
    },
  );

  it.each([
    ['the former cluster had no key', [], { peers: [{ name: 'seed' }], keyDigests: [] }],
    ['the host has found another cluster', [{ name: 'db' }], { left: true }],
  ])('does not warn if %s', async (_, peers, former) => {
    const host = hostThatLeft();
    host.write('../state/peers.json', { peers });
    host.write('../state/set-aside/20260101T000000Z/peers.json', former);
    await host.succeed('init');
  });

  it('does not affect join, which needs the key', async () => {
    await hostThatLeft().succeed('join', TOKEN);
  });

  it('does not warn if the key is new, or once the agent accepts joins', async () => {
    const host = new FakeHost();
    host.write('../state/peers.json', { peers: [], left: true });
    await host.succeed('init');
    host.write('../state/peers.json', { peers: [] });
    await host.succeed('init');
  });
});

describe('init -new-cluster', () => {
  it('replaces the key, and drops the peers, the join addresses and the settings', async () => {
    const host = hostThatLeft({}, { retry_join: [SEED], tags: { role: 'web' } });
    await host.succeed('init', '-new-cluster');
    expect(host.json('keyring')).toEqual([expect.not.stringContaining(KEY)]);
    expect(host.json('cluster.json')).toEqual({ keyring_file: host.path('keyring'), tags: { role: 'web' } });
    expect(readdirSync(host.path('../state'))).toEqual(['handler-members.jsonl']);
  });

  it('stops and starts the service that a plain init has started', needs('root'), async () => {
    const host = hostThatLeft();
    host.installUnit();
    await host.run('init');
    await host.succeed('init', '-new-cluster');
    expect(host.systemctlCalls).toEqual(['enable', 'start', 'stop', 'enable', 'start']);
    expect(host.agent.keys).toEqual([expect.not.stringContaining(KEY)]);
  });

  it('stops a lone agent that systemd does not run, and prints its start command', async () => {
    const host = hostThatLeft();
    await host.startEncrypted(KEY);
    expect(await host.succeed('init', '-new-cluster')).toContain('To start the agent');
    expect(host.json('keyring')).not.toEqual([KEY]);
  });

  it('waits for an agent that has left and still lists its peers, but not indefinitely', async () => {
    const host = hostThatLeft();
    await host.startEncrypted(KEY);
    Object.assign(host.agent, { status: 'left', hasPeer: true });
    expect(await host.refuse('init', '-new-cluster')).toContain('does not exit');
    vi.mocked(sleep).mockImplementation((_ms, { signal } = {}) =>
      signal ? new Promise(() => {}) : host.stopAgent(),
    );
    await host.succeed('init', '-new-cluster');
  });

  it("refuses while it would delete a file that is not the service user's", needs('root'), async () => {
    const host = new FakeHost();
    host.write('note', 'text');
    host.write('snapshot.json', { snapshot_path: host.path('note') });
    host.installUnit('User=nobody');
    expect(await host.refuse('init', '-new-cluster')).toContain("note does not belong to the service's user");
    rmSync(host.path('snapshot.json'));
    await host.succeed('init', '-new-cluster');
  });

  it("runs on a clone that has its original's peers", async () => {
    const host = hostThatLeft();
    host.write('../state/peers.json', { peers: [{ name: 'seed' }] });
    host.write('../state/node.json', { name: 'original' });
    await host.succeed('init', '-new-cluster');
    expect(readdirSync(host.path('../state'))).not.toContain('peers.json');
  });

  it('warns that it cannot delete the settings without a configured state directory', async () => {
    const { code, stderr } = await hostThatLeft({ state_dir: '' }).run('init', '-new-cluster');
    expect([code, stderr]).toEqual([0, expect.stringContaining('settings.json')]);
  });

  it("refuses while the agent's flag has the key", async () => {
    const host = new FakeHost();
    await host.startAgent({ flags: ['-encrypt=hidden'] });
    expect(await host.refuse('init', '-new-cluster')).toContain('flag -encrypt');
  });

  it('refuses on a member, whether its agent runs or not', async () => {
    const host = hostThatLeft();
    host.write('../state/peers.json', { peers: [{ name: 'seed', address: { ip: SEED } }] });
    expect(await host.refuse('init', '-new-cluster')).toMatch(/still a member.*seed.*start its agent/);
    host.write('../state/peers.json', { peers: [] });
    await host.startEncrypted(KEY);
    host.agent.hasPeer = true;
    expect(await host.refuse('init', '-new-cluster')).toMatch(/still a member.*seed/);
  });

  it.each([{ start_join: [SEED] }, { anchors: [SEED] }, { discover: 'shop' }, { encrypt_key: KEY }])(
    "refuses while the operator's own file has %j",
    async (setting) => {
      const host = new FakeHost(setting);
      expect(await host.refuse('init', '-new-cluster')).toContain(
        `'${Object.keys(setting)}' (${host.path('agent.json')}:1)`,
      );
      host.write('agent.json', { state_dir: host.path('../state') });
      await host.succeed('init', '-new-cluster');
    },
  );
});

describe('join -new-cluster', () => {
  it('changes nothing if only the former cluster answers', async () => {
    const host = hostThatLeft({}, { retry_join: ['10.0.0.9'] });
    host.missAt = (ip) => (ip === SEED ? 'refused' : undefined);
    expect(await host.refuse('join', '-new-cluster', TOKEN)).toContain('Cannot reach');
    expect(readdirSync(host.path('../state'))).toContain('settings.json');
  });

  it("names the setting to remove, until the operator's own file has the token's key", async () => {
    const host = new FakeHost();
    host.write('key.json', { encrypt_key: Buffer.alloc(32, 'former').toString('base64') });
    expect(await host.refuse('join', '-new-cluster', TOKEN)).toMatch(
      /Remove .*'encrypt_key' \(\S+key.json:1\)/,
    );
    host.write('key.json', { encrypt_key: KEY });
    await host.succeed('join', '-new-cluster', TOKEN);
  });

  it.each([TOKEN, SEED])("refuses until the operator's own file names the new cluster (%#)", async (word) => {
    const host = hostThatLeft();
    host.write('seeds.json', { retry_join: ['10.0.0.9'] });
    expect(await host.refuse('join', '-new-cluster', word)).toContain('seeds.json');
    host.write('seeds.json', { retry_join: [SEED] });
    await host.succeed('join', '-new-cluster', word);
    expect(readdirSync(host.path('../state'))).toEqual(['handler-members.jsonl']);
  });
});

describe('join -new-cluster before an admission', () => {
  async function warningsWith(seeds: readonly string[]): Promise<string> {
    const { directory } = hostThatLeft({ retry_join: seeds });
    const { context, outcome } = fakeContext();
    checkBeforeAdmission(await readHost(directory, context), undefined, [SEED], context);
    return outcome().stderr;
  }

  it('refuses a join address that would be refused afterwards', async () => {
    await expect(warningsWith(['old.example'])).rejects.toThrow(/Remove the setting 'retry_join'/);
  });

  it('names an IP address that may or may not be in the new cluster', async () => {
    expect(await warningsWith([SEED, '10.0.9.1'])).toMatch(/fails unless .*'retry_join' \(\S+agent.json:1\)/);
  });

  it('accepts the given address', async () => {
    expect(await warningsWith([`${SEED}:7946`])).toBe('');
  });
});
