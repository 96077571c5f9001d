import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { reeveCli, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { lan } from '../../support/host/lan.ts';
import { NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';

const POLL = { timeout: 30_000, interval: 300 };

afterEach(stopAll);

/** Starts an agent in a network namespace, and drives it through its unix socket. */
function startAgent(enter: readonly string[], name: string, ...flags: string[]) {
  const socket = join(folderOfTest(), `${name}.sock`);
  const agent = spawnReeve(['run', `-node=${name}`, `-rpc-socket=${socket}`, ...flags], { within: enter });
  const cli = (command: string, ...words: string[]) =>
    reeveCli([command, `-rpc-addr=unix:${socket}`, ...words]);
  return { cli, log: agent.output };
}

if (NO_NAMESPACES !== undefined)
  console.warn(`Skipped: agents on hosts of their own, because ${NO_NAMESPACES}`);

describe.skipIf(NO_NAMESPACES !== undefined)('a host with a public address and a Docker bridge', () => {
  const setup = `set -e; ip link set lo up
    ip link add eth0 type veth peer name docker0; ip link set eth0 up; ip link set docker0 up
    ip address add 203.0.113.7/24 dev eth0; ip address add 172.17.0.1/16 dev docker0
    # The kernel publishes the link state asynchronously, and the agent ignores an interface that is not up.
    until ip link show docker0 | grep -q 'state UP'; do sleep 0.05; done; exec "$@"`;

  it.each([
    ['warns in the log and in health about the chosen address', [], true],
    ['does not warn about an address that the operator set', ['-advertise=172.17.0.1'], false],
  ])('%s', async (_title, flags, warns) => {
    const agent = startAgent(['unshare', '--net', 'sh', '-c', setup, 'sh'], 'web1', ...flags);
    await expect.poll(agent.log, POLL).toContain('EventMemberJoin: web1 172.17.0.1');
    expect((await agent.cli('health')).stdout.includes('container bridge docker0')).toBe(warns);
    await expect
      .poll(() => /\[WARN\].*container bridge docker0.*-advertise/.test(agent.log()), POLL)
      .toBe(warns);
  });
});

describe.skipIf(NO_NAMESPACES !== undefined)('an automatically chosen address', () => {
  it('follows the host from a Docker bridge to the uplink, and on to a new lease', {
    timeout: 90_000,
  }, async () => {
    const network = await lan(['lb', 'web1']);
    onTestFinished(() => network.close());
    network.shell(
      'web1',
      `ip address flush dev eth0; ip link add docker0 type veth peer name port; ip address add 172.17.0.1/16 dev docker0
      ip link set docker0 up; ip link set port up; until ip link show docker0 | grep -q 'state UP'; do sleep 0.05; done`,
    );
    const lb = startAgent(network.enter('lb'), 'lb', `-bind=${network.address('lb')}`);
    const join = [`-retry-join=${network.address('lb')}`, '-retry-interval=1s'];
    const web1 = startAgent(network.enter('web1'), 'web1', ...join);
    await expect.poll(web1.log, POLL).toContain('EventMemberJoin: web1 172.17.0.1');

    network.shell('web1', 'ip address add 10.78.0.2/24 dev eth0');
    await expect.poll(lb.log, POLL).toContain('EventMemberJoin: web1 10.78.0.2');
    network.shell('web1', 'ip address flush dev eth0; ip address add 10.78.0.9/24 dev eth0');
    await expect
      .poll(async () => (await lb.cli('members')).stdout, POLL)
      .toMatch(/web1 +10\.78\.0\.9:7946 +alive/);
    expect(lb.log()).not.toMatch(/172\.17\.0\.1|conflict/i);
    expect((await web1.cli('health')).stdout).not.toMatch(/container bridge|lost its address/);
  });
});

describe.skipIf(NO_NAMESPACES !== undefined)('the procedure for removing a compromised host', () => {
  it('keeps the host out after its block is lifted', { timeout: 120_000 }, async () => {
    const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'));
    const network = await namespaceNetwork(['one', 'two', 'bad']);
    onTestFinished(() => network.close());
    const seed = network.address('one');
    const start = (host: string) =>
      startAgent(
        network.enter(host),
        host,
        `-bind=${network.address(host)}`,
        `-encrypt=${oldKey}`,
        `-retry-join=${seed}`,
        '-retry-interval=1s',
      );
    const [one, two, bad] = [start('one'), start('two'), start('bad')];
    await expect.poll(async () => (await two.cli('members')).stdout.match(/alive/g)?.length, POLL).toBe(3);

    network.cut(['bad'], 'everything');
    for (const agent of [one, two]) await expect.poll(agent.log, POLL).toContain('EventMemberFailed: bad');
    expect(await one.cli('force-leave', '-prune', 'bad')).toMatchObject({ code: 0, stderr: '' });
    for (const step of [`-install=${newKey}`, `-use=${newKey}`, `-remove=${oldKey}`])
      expect((await one.cli('keys', step)).code).toBe(0);

    network.heal();
    expect(await bad.cli('join', seed)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('no installed keys could decrypt'),
    });
    expect((await bad.cli('keys', '-list')).stdout).not.toContain(newKey);
    for (const agent of [one, two])
      await expect
        .poll(async () => (await agent.cli('members')).stdout.match(/^\w+/gm), POLL)
        .toEqual(['one', 'two']);
  });
});
