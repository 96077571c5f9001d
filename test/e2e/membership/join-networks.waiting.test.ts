import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { decodeToken, encodeToken } from '../../../src/setup/join/token.ts';
import { kill, reeveCli, spawnReeve } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { lan } from '../../support/host/lan.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { until } from '../../support/until.ts';

/** `init` and `join TOKEN` on hosts with several networks. Only `eth0` connects the hosts. */

const POLL = { timeout: 40_000, interval: 500 };

/** Adds an interface that has the default route, but leads nowhere. */
const uplink = (gateway: string, ...addresses: string[]) =>
  `ip link add up0 up type veth peer name void; ip link set void up
  ${addresses.map((address) => `ip address add ${address} dev up0`).join('; ')}; ip route add default via ${gateway}
  until ip link show up0 | grep -q 'state UP'; do sleep 0.05; done`;

const LAN = 'ip address add 10.78.0.$N/24 dev eth0';
const OVERLAY = 'ip address add 100.64.0.$N/32 dev eth0; ip route add 100.64.0.0/10 dev eth0';
const NAT = `${LAN}; ${uplink('10.0.2.2', '10.0.2.15/24')}`;

/** Two hosts. `setup` runs on each, with the host's number in `$N`. */
async function hosts(setup: string) {
  const folder = folderOfTest();
  const network = await lan(['h1', 'h2']);
  onTestFinished(() => network.close());
  return [1, 2].map((number) => {
    const name = `h${number}`;
    const directory = join(folder, name);
    const shell = (script: string) => network.shell(name, `N=${number}; ${script}`);
    shell(`ip link set lo up; ip address flush dev eth0; ${setup}
      until ip link show eth0 | grep -q 'state UP'; do sleep 0.05; done`);
    const within = network.enter(name);
    const cli = async (...words: string[]) => {
      const { code, stdout, stderr } = await reeveCli(words, { within });
      return { isOk: code === 0, text: stdout + stderr };
    };
    const ask = async (...words: string[]) =>
      (await cli(...words, `-rpc-addr=unix:${directory}.state/rpc.sock`)).text.trim();
    const setUp = (command: string, ...words: string[]) => cli(command, `-config-dir=${directory}`, ...words);
    const start = async (...flags: string[]) => {
      const own = [
        `-node=${name}`,
        `-config-dir=${directory}`,
        `-state-dir=${directory}.state`,
        '-retry-interval=1s',
      ];
      const child = spawnReeve(['run', ...own, ...flags], { within });
      await until(() => child.output().includes('agent running'), { context: child.output });
      return () => kill(child);
    };
    return { directory, shell, ask, setUp, start };
  });
}

/** The first host runs, and the second has written its files. */
async function prepared(setup: string, initFlags: string[] = [], runFlags: string[] = []) {
  const [first, second] = await hosts(setup);
  const init = await first.setUp('init', ...initFlags);
  await first.start(...runFlags);
  const token = await first.ask('token', '-q');
  const joined = await second.setUp('join', token);
  return { first, second, token, init, joined };
}

const said = (isOk: boolean, pattern: RegExp) => ({ isOk, text: expect.stringMatching(pattern) });

if (NO_NAMESPACES !== undefined) console.warn(`Skipped: joins on several networks, because ${NO_NAMESPACES}`);

describe.skipIf(NO_NAMESPACES !== undefined)('init and join', () => {
  it.each([
    [
      'an overlay beside a LAN',
      `ip link set eth0 mtu 1280; ${OVERLAY}; ${uplink('192.168.1.254', '192.168.1.$N/24')}`,
      ['-iface=eth0'],
      '100.64.0.2',
    ],
    [
      'a private network beside an uplink',
      `${LAN}; ${uplink('203.0.113.254', '203.0.113.$N/24', '10.19.0.$N/16')}`,
      ['-advertise=10.78.0.1'],
      '10.78.0.2',
    ],
    ['one NAT address on every host', NAT, ['-iface=eth0'], '10.78.0.2'],
    ['only public IPv4', 'ip address add 203.0.113.$N/24 dev eth0', [], '203.0.113.2'],
    [
      'only global IPv6, with temporary addresses',
      'cd /proc/sys/net/ipv6/conf/eth0; echo 2 >use_tempaddr; echo 0 >accept_dad; ip address add 3fff:1::$N/64 dev eth0 nodad mngtmpaddr',
      [],
      '[3fff:1::2]',
    ],
  ])('form a cluster with %s', async (_layout, setup, flags, address) => {
    const { first, second, token, init } = await prepared(setup, flags);
    expect(init.text.includes('advertises the public address')).toBe(flags.length === 0);
    await second.start();
    expect(await second.setUp('join', token)).toEqual(said(true, /already up to date.*Joined the cluster/s));
    expect(await first.ask('members', '-status=alive')).toContain(`${address}:7946`);
  });

  it('name the other addresses, and refuse a token with an address that every host has', async () => {
    const { init, joined } = await prepared(NAT);
    expect(init).toEqual(
      said(true, /advertises 10\.0\.2\.15 \(up0\)\. It also has 10\.78\.0\.1 \(eth0\).*-iface/),
    );
    expect(joined).toEqual(said(false, /10\.0\.2\.15:7946 is this host's own/));
  });

  it('leave a choice that follows a VPN that comes up late and changes its address', async () => {
    const { first, second } = await prepared(`${OVERLAY}; ${uplink('192.168.1.254', '192.168.1.$N/24')}`, [
      '-iface=eth0',
    ]);
    second.shell('ip address flush dev eth0');
    await second.start();
    for (const number of [22, 33]) {
      second.shell(`ip address flush dev eth0; N=${number}; ${OVERLAY}`);
      await expect
        .poll(() => first.ask('members', '-status=alive'), POLL)
        .toContain(`100.64.0.${number}:7946`);
    }
  });

  it('fail, as does health, if no member can reach the advertised address', async () => {
    const { second, token } = await prepared(NAT, ['-iface=eth0']);
    await second.start('-advertise=10.78.0.99');
    expect(await second.setUp('join', token)).toEqual(said(false, /its advertised address 10\.78\.0\.99/));
    await expect
      .poll(() => second.ask('health'), POLL)
      .toMatch(/^CRITICAL.*cannot reach its advertised address/s);
  });

  it('only warn if UDP is blocked', async () => {
    const { second, token } = await prepared(LAN);
    second.shell(
      "nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }; add rule ip t in udp dport 7946 drop'",
    );
    await second.start();
    expect(await second.setUp('join', token)).toEqual(said(true, /Joined the cluster.*only over TCP/s));
  });

  it('warn only while a host firewall admits nothing but replies', async () => {
    const { second, token } = await prepared(LAN);
    second.shell(
      "nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }; add rule ip t in iif eth0 tcp dport 7946 drop'",
    );
    await second.start();
    expect(await second.setUp('join', token)).toEqual(said(true, /no member can open a connection/));
    second.shell('nft flush ruleset');
    expect((await second.setUp('join', token)).text).not.toContain('Warning');
  });

  it("choose the members' address family if another one answers", async () => {
    const [first, second] = await hosts(`${LAN}; ip address add 3fff:1::$N/64 dev eth0 nodad`);
    await first.setUp('init');
    await first.start();
    const addresses = [{ ip: '3fff:1::1', port: 7946 }];
    const token = encodeToken({ ...decodeToken(await first.ask('token', '-q')), addresses });
    expect(await second.setUp('join', token)).toEqual(said(true, /advertises 10\.78\.0\.2/));
  });

  it('refuse an agent that has left until it issues a token, and leave a warning until then', async () => {
    const [first, second] = await hosts(LAN);
    await first.setUp('init');
    const crash = await first.start();
    const token = await first.ask('token', '-q');
    await first.ask('leave');
    await crash();
    await first.start();
    second.shell(`mkdir ${second.directory}`);
    await second.start(`-keyring-file=${first.directory}/keyring`);
    expect(await second.setUp('join', token)).toEqual(said(false, /has left its cluster/));
    expect(await second.ask('health')).toMatch(/^WARNING: 'reeve join' has failed/);
    expect(await second.setUp('join', await first.ask('token', '-q'))).toEqual(said(true, /Joined/));
    expect(await second.ask('health')).not.toContain('has failed');
  });

  it('wait until the name of a crashed host is free at its new address', async () => {
    const { first, second, token } = await prepared(LAN);
    const crash = await second.start();
    await expect.poll(() => first.ask('members', '-status=alive'), POLL).toContain('h2');
    await crash();
    await expect.poll(() => first.ask('members', '-status=failed'), POLL).toContain('h2');
    second.shell(`ip address flush dev eth0; N=22; ${LAN}`);
    await second.start();
    await expect.poll(() => second.ask('health'), POLL).toContain('still reserved for 10.78.0.2:7946');
    expect(await second.setUp('join', token)).toEqual(said(true, /still reserved.*Joined the cluster/s));
    expect(await second.ask('health')).not.toContain('reserved');
  });

  it('find a member through a command if the hosts in the token are gone, and wait for it', async () => {
    const [first, second] = await hosts(LAN);
    await first.setUp('init');
    await first.start();
    const addresses = [{ ip: '10.78.0.1', port: 1 }];
    const token = encodeToken({ ...decodeToken(await first.ask('token', '-q')), addresses });
    expect(await second.setUp('join', '-timeout=1s', token)).toEqual(said(false, /Nothing was changed/));
    const source = `exec:if [ -e ${first.directory}.asked ]; then echo 10.78.0.1; else touch ${first.directory}.asked; fi`;
    expect(await second.setUp('join', '-timeout=1m', token, source)).toEqual(said(true, /Retrying/));
    expect(JSON.parse(readFileSync(join(second.directory, 'cluster.json'), 'utf8')).retry_join).toContain(
      source,
    );
    expect(await second.setUp('join', token)).toEqual(said(true, /already up to date/));
  });
});
