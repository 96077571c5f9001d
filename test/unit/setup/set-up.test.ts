import { chownSync, existsSync, statSync } from 'node:fs';
import { Readable } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemHost } from '../../../src/agent/config/host.ts';
import { decodeBase64 } from '../../../src/base/base64.ts';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { encodeToken } from '../../../src/setup/join/token.ts';
import { systemctl } from '../../../src/system/systemd/systemctl.ts';
import { FOREIGN_UID, has, needs } from '../../support/machine.ts';
import { run } from '../cli/fake-context.ts';
import { CLUSTER, FakeHost, KEY, OTHER_KEY, SEED, SELF, TOKEN } from './fake-host.ts';

// The commands reach systemd, other processes and the network only through these functions. `FakeHost` scripts them.
const mocking = vi.hoisted(() => (...names: string[]) => async (original: () => Promise<object>) => ({
  ...(await original()),
  ...Object.fromEntries(names.map((name) => [name, vi.fn()])),
}));
vi.mock('node:child_process', mocking('spawnSync'));
vi.mock('node:os', mocking('networkInterfaces'));
vi.mock('../../../src/system/programs/local-agents.ts', mocking('processesHere'));
vi.mock('../../../src/setup/join/probe.ts', mocking('probe', 'ping'));
vi.mock('../../../src/system/systemd/installed-unit.ts', mocking('hasServiceUnit'));
vi.mock('../../../src/system/programs/processes.ts', mocking('ownerOfPort'));
vi.mock('../../../src/system/systemd/systemctl.ts', mocking('systemctl', 'unitProperties'));
vi.mock('../../../src/system/timers.ts', mocking('sleep'));

const JOINED = "Joined the cluster as 'web1'. It has 2 live members.";
const SAVED_PEERS = { peers: [{ name: 'seed', address: { ip: SEED } }] };

describe('init', () => {
  it('leaves no lock file on a system without flock', async () => {
    const host = new FakeHost();
    vi.stubEnv('PATH', host.directory);
    onTestFinished(() => void vi.unstubAllEnvs());
    await host.succeed('init');
    expect(Object.keys(host.files())).toEqual(['agent.json', 'cluster.json', 'keyring']);
  });

  it('writes a private 256-bit key on a new host, and prints the start command', async () => {
    const host = new FakeHost();
    const output = await host.succeed('init', '-tag', 'role=lb');
    expect(output).toContain(`To start the agent, run:\n  reeve run -config-dir=${host.directory}\n`);
    expect(Object.keys(host.files())).toEqual(['agent.json', 'cluster.json', 'keyring']);
    expect(host.json('cluster.json')).toEqual({ keyring_file: host.path('keyring'), tags: { role: 'lb' } });
    expect(host.json<string[]>('keyring').map((key) => decodeBase64(key).length)).toEqual([32]);
    expect(statSync(host.path('keyring')).mode & 0o777).toBe(0o600);
    expect(statSync(host.path('cluster.json')).mode & 0o022).toBe(0);
  });

  it('keeps the key that an interrupted run has left', async () => {
    const host = new FakeHost();
    host.write('keyring', [KEY]);
    await host.succeed('init');
    expect(host.json('keyring')).toEqual([KEY]);
    expect(host.json('cluster.json')).toEqual({ keyring_file: host.path('keyring') });
  });

  it('writes only one key if it runs twice at the same time', needs({ program: 'flock' }), async () => {
    const host = new FakeHost();
    const outputs = await Promise.all([host.succeed('init'), host.succeed('init')]);
    expect(outputs.map((text) => text.split('\n')[0]).sort()).toEqual([
      'The configuration is already up to date.',
      `Wrote ${host.path('keyring')}`,
    ]);
  });

  it('changes nothing and prints only its address if the agent already has a key', async () => {
    const host = new FakeHost();
    await host.startEncrypted(KEY);
    const before = host.files();
    expect((await host.succeed('init')).split('\n').slice(-2)).toEqual([`  sudo reeve join ${SELF}`, '']);
    expect(host.files()).toEqual(before);
  });

  it('asks for a restart if a lone agent runs without a key', async () => {
    const host = new FakeHost();
    await host.startAgent();
    expect(await host.succeed('init')).toContain('uses the new configuration only after a restart');
  });

  it('saves the interface and mentions the firewall if all addresses are public', async () => {
    const host = new FakeHost();
    host.interfaces = { test0: '203.0.113.5', test1: '198.51.100.5' };
    expect(await host.succeed('init')).toMatch(
      /public address 203.0.113.5 \(test0\).*firewall.*also has 198.51.100.5 \(test1\)/,
    );
    expect(host.json('route')).toEqual({ interface: 'test0' });
  });

  it('replaces an earlier -advertise with -iface, and keeps earlier tags', async () => {
    const host = new FakeHost();
    await host.succeed('init', '-advertise=10.9.9.9', '-tag=role=lb');
    expect(host.json('cluster.json')).toMatchObject({ advertise: '10.9.9.9' });
    await host.succeed('init', '-iface=test0', '-tag=zone=a');
    expect(host.json('cluster.json')).toEqual({
      keyring_file: host.path('keyring'),
      interface: 'test0',
      tags: { role: 'lb', zone: 'a' },
    });
  });

  it.each([
    ['a file is invalid', 'z.json', '{', 'An agent would not start'],
    ['the agent would fail at its start', 'z.json', { protocol: 99 }, 'An agent would not start'],
    ['its own file has comments', 'cluster.json', '// Mine.\n{}', 'would lose its comments'],
    ['a later file sets the tag', 'z.json', { tags: { role: 'db' } }, "would override the tag 'role'"],
    ['another file sets the address', 'z.json', { advertise: '10.9.9.9' }, "sets 'advertise' to 10.9.9.9"],
    ['a stopped agent has peers but no key', '../state/peers.json', SAVED_PEERS, 'remembers other members'],
  ])('refuses if %s', async (_, file, content, error) => {
    const host = new FakeHost();
    host.write(file, content);
    expect(await host.refuse('init', '-tag=role=lb', `-advertise=${SELF}`)).toContain(error);
  });

  it('ignores the saved peers of the host from which this host was cloned', async () => {
    const host = new FakeHost();
    host.write('../state/peers.json', SAVED_PEERS);
    host.write('../state/node.json', { name: 'template' });
    expect(await host.succeed('init')).toContain(`Wrote ${host.path('keyring')}`);
  });

  it('refuses if the configuration joins a member without a key', async () => {
    const host = new FakeHost({ retry_join: [SEED] });
    host.missAt = () => 'plaintext';
    expect(await host.refuse('init')).toContain(`its configuration joins ${SEED}, which has no key`);
  });

  it('refuses if the running agent has peers but no key', async () => {
    const host = new FakeHost();
    host.agent.hasPeer = true;
    await host.startAgent();
    expect(await host.refuse('init')).toContain('a key would cut it off');
  });

  it('refuses if the agent at -rpc-addr has a key from another directory', async () => {
    const host = new FakeHost();
    host.agent.keys = [KEY];
    expect(await host.refuse('init', `-rpc-addr=${host.path('rpc.sock')}`)).toContain(
      'has a gossip key, but does not read',
    );
  });

  it('gives up after 10 seconds if the agent does not answer', async () => {
    const host = new FakeHost();
    await host.startAgent();
    vi.mocked(RpcClient.connect).mockRejectedValue(new Error('connection refused'));
    expect(await host.refuse('init')).toMatch(
      /The agent \(process \d+\) does not answer: connection refused/,
    );
    expect(performance.now() / 1_000).toBeCloseTo(10, 0);
  });

  it('suggests -config-dir if the directory cannot be created', async () => {
    const { code, stderr } = await run(['init', `-config-dir=${new FakeHost().path('agent.json/conf')}`]);
    expect([code, stderr]).toEqual([1, expect.stringContaining('Choose another directory with -config-dir')]);
  });

  it('suggests join if it is given a token, and does not print the token', async () => {
    const error = await new FakeHost().refuse('init', TOKEN);
    expect(error).toContain("run 'reeve join' with an address or a token");
    expect(error).not.toContain(TOKEN);
  });
});

describe('join TOKEN', () => {
  it('saves the key, the label, the seed and the interface that reached the seed', async () => {
    const host = new FakeHost();
    host.interfaces = { test0: '192.168.0.5', test1: SELF };
    const output = await host.succeed('join', '-ephemeral', encodeToken({ ...CLUSTER, label: 'prod' }));
    expect(output).toContain(`This host advertises ${SELF} (test1). It also has 192.168.0.5 (test0)`);
    expect(host.json('keyring')).toEqual([KEY]);
    expect(host.json('route')).toEqual({ interface: 'test1', peer: SEED });
    expect(host.json('cluster.json')).toEqual({
      keyring_file: host.path('keyring'),
      label: 'prod',
      retry_join: [`${SEED}:7946`],
      ephemeral: true,
    });
  });

  it('records the seed on a host with a fixed address too, so that health can report lost state', async () => {
    const host = new FakeHost();
    host.interfaces = { test1: SELF };
    await host.succeed('join', `-advertise=${SELF}`, TOKEN);
    expect(host.json('route')).toEqual({ interface: 'test1', peer: SEED });
  });

  it('saves no route that would select another network once the fixed address is removed', async () => {
    const host = new FakeHost();
    host.interfaces = { test0: '192.168.0.5', test1: SELF };
    await host.succeed('join', '-advertise=192.168.0.5', TOKEN);
    expect(() => host.json('route')).toThrow();
  });

  it('joins a running agent, and changes nothing if the whole command is pasted again', async () => {
    const host = new FakeHost();
    await host.startEncrypted(KEY);
    expect(await host.succeed('join', TOKEN)).toContain(JOINED);
    expect(await host.succeed('join', 'sudo', 'reeve', 'join', TOKEN)).toBe(
      `The configuration is already up to date.\n${JOINED}\n`,
    );
  });

  it('reports in JSON that only the first run has changed something', async () => {
    const host = new FakeHost();
    await host.startEncrypted(KEY);
    for (const changed of [true, false])
      expect(JSON.parse((await host.run('join', '--json', TOKEN)).stdout)).toEqual({ changed });
  });

  it('reads the token from standard input if the argument is a dash', async () => {
    const host = new FakeHost();
    await run(['join', `-config-dir=${host.directory}`, '-'], { stdin: Readable.from([`${TOKEN}\n`]) });
    expect(host.json('keyring')).toEqual([KEY]);
  });

  it.each([
    ['two tokens', [TOKEN, TOKEN], 'Give one token'],
    ['a token in place of its file', ['-token-file', TOKEN], 'takes the path of a file'],
    ['empty input', ['-'], 'no join token in standard input'],
    ['an invalid timeout', ['-timeout=soon', TOKEN], '-timeout takes a duration'],
  ])('refuses %s', async (_, words, error) => {
    expect(await new FakeHost().refuse('join', ...words)).toContain(error);
  });

  it.each([
    ['another key', { encrypt_key: OTHER_KEY }, /different gossip key \(in .*agent.json/],
    ['another label', { label: 'test' }, /has the cluster label 'test'/],
    ['an unknown setting', { colour: 'red' }, /An agent would not start/],
  ])('refuses if the configuration has %s', async (_, config, error) => {
    expect(await new FakeHost(config).refuse('join', TOKEN)).toMatch(error);
  });

  it('retries until -timeout expires, and then notifies the agent of the failure', async () => {
    const host = new FakeHost();
    await host.startAgent();
    host.missAt = () => 'refused';
    expect(await host.refuse('join', '-timeout=5s', TOKEN)).toMatch(
      /Retrying for up to 5s.*\nCannot reach 10.0.0.1:7946: connection refused. Nothing was changed/,
    );
    expect(performance.now() / 1_000).toBeCloseTo(5, 0);
    expect(host.calls).toEqual(['join-failed']);
  });

  it('succeeds if a member appears within -timeout', async () => {
    const host = new FakeHost();
    host.missAt = () => (performance.now() < 3_000 ? 'silent' : undefined);
    expect(await host.run('join', '-timeout=1m', TOKEN)).toMatchObject({ code: 0 });
    expect(host.json('keyring')).toEqual([KEY]);
  });

  it("uses and saves the addresses after the token if the token's hosts are gone", async () => {
    const host = new FakeHost();
    host.missAt = (ip) => (ip === '10.0.0.7' ? undefined : 'silent');
    host.write('../seeds', '10.0.0.7\n');
    const source = `file:${host.path('../seeds')}`;
    await host.succeed('join', TOKEN, source);
    expect(host.json('cluster.json')).toMatchObject({
      retry_join: ['10.0.0.7:7946', source, `${SEED}:7946`],
    });
  });

  it("explains the failure if the token has this host's own address", async () => {
    const host = new FakeHost();
    const token = encodeToken({ ...CLUSTER, addresses: [{ ip: SELF, port: 7946 }] });
    expect(await host.refuse('join', token)).toContain("is this host's own");
    await host.startAgent();
    expect(await host.refuse('join', token)).toContain("is this host's own");
  });

  it.each([
    ['warns if UDP is blocked', { reachedOver: ['tcp'] }, 0, 'only over TCP'],
    ['warns if new connections are blocked', { isBlocked: true }, 0, 'no member can open a connection'],
    ['fails if no member reaches the host', { reachedOver: [] }, 1, 'no member can reach its advertised'],
    ['fails if the member never lists the host', { isAccepted: false }, 1, "Check 'cidrs_allowed'"],
  ])('%s', async (_, agent, code, error) => {
    const host = new FakeHost();
    await host.startEncrypted(KEY);
    Object.assign(host.agent, agent);
    const outcome = await host.run('join', TOKEN);
    expect(outcome).toMatchObject({ code, stderr: expect.stringContaining(error) });
    expect(outcome.stdout.includes(JOINED)).toBe(code === 0);
  });

  it('waits for the name of a failed predecessor, and then joins', async () => {
    const host = new FakeHost();
    await host.startEncrypted(KEY);
    host.listed.set('web1', { ip: '10.0.0.9', state: 'failed' });
    expect(await host.succeed('join', TOKEN)).toMatch(/still reserved for 10.0.0.9:7946. Waiting.*\nJoined/);
  });
});

describe('join -force', () => {
  it('is needed to replace the key of a member that missed a rotation', async () => {
    const host = new FakeHost();
    host.agent.hasPeer = true;
    await host.startEncrypted(OTHER_KEY);
    expect(await host.refuse('join', TOKEN)).toContain('repeat this command with -force');
    expect(await host.succeed('join', '-force', TOKEN)).toContain('only after a restart');
    expect(host.json('keyring')).toEqual([KEY]);
  });

  it('replaces the key only if the cluster lists a saved peer at its saved address', async () => {
    const host = new FakeHost();
    await host.succeed('init');
    host.write('../state/peers.json', { peers: [{ name: 'seed', address: { ip: '10.5.0.1' } }] });
    expect(await host.refuse('join', '-force', TOKEN)).toContain('probably belongs to another cluster');
    host.write('../state/peers.json', SAVED_PEERS);
    await host.succeed('join', '-force', TOKEN);
    expect(host.json('keyring')).toEqual([KEY]);
  });

  it('refuses if the old key is in a configuration file', async () => {
    const host = new FakeHost({ encrypt_key: OTHER_KEY });
    expect(await host.refuse('join', '-force', TOKEN)).toMatch(
      /Remove the setting 'encrypt_key' \(.*agent.json/,
    );
  });

  it("refuses if the old key is on the agent's command line", async () => {
    const host = new FakeHost();
    host.agent.keys = [OTHER_KEY];
    await host.startAgent({ flags: ['-encrypt=erased'] });
    expect(await host.refuse('join', '-force', TOKEN)).toContain("Remove the agent's flag -encrypt");
  });
});

describe('with a systemd unit', () => {
  it('init only prints the systemctl commands if the user is not root', async () => {
    const host = new FakeHost();
    host.installUnit();
    if (has('root')) vi.spyOn(process as { getuid(): number }, 'getuid').mockReturnValue(FOREIGN_UID);
    expect(await host.succeed('init')).toContain('sudo systemctl enable --now reeve');
    expect(host.systemctlCalls).toEqual([]);
  });

  it("join refuses if the unit's environment file has another key", async () => {
    const host = new FakeHost();
    host.write('../env', `FLAGS="-encrypt=${OTHER_KEY}"\n`);
    host.installUnit(`EnvironmentFiles=${host.path('../env')} (ignore_errors=yes)`);
    expect(await host.refuse('join', TOKEN)).toContain('already has a different gossip key');
  });

  it('join runs no configured exec: source if the service has its own user', async () => {
    const host = new FakeHost({ retry_join: ['exec:echo 10.0.0.7'] });
    host.installUnit('User=nobody');
    host.missAt = (ip) => (ip === '10.0.0.7' ? undefined : 'silent');
    expect(await host.refuse('join', TOKEN)).toContain("Skipped 'exec:echo 10.0.0.7'");
  });

  it("join refuses if a running member has this host's name", async () => {
    const host = new FakeHost();
    host.installUnit();
    host.listed.set('web1', { ip: '10.0.0.9', state: 'alive' });
    host.missAt = () => undefined;
    expect(await host.refuse('join', TOKEN)).toContain("10.0.0.9:7946 already has the name 'web1'");
  });

  it('join gives up after two minutes if an unresponsive member keeps the name', async () => {
    const host = new FakeHost();
    host.installUnit();
    host.listed.set('web1', { ip: '10.0.0.9', state: 'alive' });
    expect(await host.refuse('join', TOKEN)).toContain("host is down, run 'reeve why web1'");
    expect(performance.now() / 60_000).toBeCloseTo(2, 1);
  });
});

describe('with a systemd unit, as root', needs('root'), () => {
  it("init gives the key to the unit's user, and starts the service", async () => {
    const host = new FakeHost();
    host.installUnit('User=nobody');
    await host.succeed('init');
    expect(statSync(host.path('keyring')).uid).toBe(systemHost.user('nobody')?.uid);
    expect(host.systemctlCalls).toEqual(['enable', 'start']);
  });

  it.each(['the setting', 'the directory'])(
    "gives the unit's user no file in root's directory, until %s has the right owner",
    async (fixed) => {
      const host = new FakeHost();
      const [keyring, { uid }] = [host.path('../other/keys'), systemHost.user('nobody')!];
      host.write('../other/note', '');
      host.write('keys.json', { keyring_file: keyring });
      chownSync(host.path('keys.json'), uid, 0);
      host.installUnit('User=nobody');
      expect(await host.refuse('join', TOKEN)).toContain("does not belong to the service's user");
      expect(existsSync(keyring)).toBe(false);
      if (fixed === 'the setting') chownSync(host.path('keys.json'), 0, 0);
      else chownSync(host.path('../other'), uid, 0);
      await host.run('join', TOKEN);
      expect(statSync(keyring).uid).toBe(uid);
    },
  );

  it('join restarts the service for a new key, reloads it for a new tag, and saves no seed', async () => {
    const host = new FakeHost();
    host.installUnit();
    await host.startAgent({ isUnit: true });
    for (const flags of [[], [], ['-tag=role=web']])
      expect(await host.succeed('join', ...flags, TOKEN)).toContain(JOINED);
    expect(host.systemctlCalls).toEqual(['enable', 'restart', 'enable', 'enable', 'reload']);
    expect(host.json('cluster.json')).not.toHaveProperty('retry_join');
  });

  it('init keeps its files if systemctl fails, and succeeds when it is repeated', async () => {
    const host = new FakeHost();
    host.installUnit();
    vi.mocked(systemctl).mockRejectedValueOnce(new Error('the unit is masked'));
    const { code, stderr } = await host.run('init');
    expect([code, stderr]).toEqual([
      1,
      expect.stringContaining('The configuration is saved, but the unit is masked.'),
    ]);
    expect(await host.succeed('init')).toContain('up to date.\nThe reeve service is enabled and running.');
  });

  it('init fails if the agent exits right after its start', async () => {
    const host = new FakeHost();
    host.installUnit();
    vi.mocked(systemctl).mockResolvedValue('');
    expect(await host.run('init')).toMatchObject({
      code: 1,
      stderr: "The agent has stopped. To see why, run 'sudo journalctl -u reeve -e'.\n",
    });
  });
});
