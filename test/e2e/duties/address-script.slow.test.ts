import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { findProgram } from '../../../src/recipes/checker.ts';
import { reeveCommand } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { type Lan, lan } from '../../support/host/lan.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { until } from '../../support/until.ts';

/** The script of the address recipe, against the real kernel. */

const SCRIPT = fileURLToPath(new URL('../../../handlers-examples/address/address.sh', import.meta.url));
const [V4, V6] = ['10.78.0.100', 'fd78::100'];
const STALE_MAC = '02:00:00:00:00:01';

const locate = (program: string): string | undefined => findProgram(program, process.env['PATH']);
const absent = ['perl', 'arping', 'ndptool'].find((program) => locate(program) === undefined);
const missing = NO_NAMESPACES ?? (absent && `${absent} is not installed`);
if (missing !== undefined) console.warn(`Skipped: the script of the address recipe: ${missing}`);

describe.skipIf(missing !== undefined)('the script of the address recipe', () => {
  let net: Lan;
  beforeEach(async () => {
    net = await lan(['lb', 'client']);
  });
  afterEach(() => net.close());

  /** Runs the script with a search path that contains only `tools` and the programs that it always needs. */
  function run(event: string, address: string, { tools = ['perl'], leaseMs = '' } = {}) {
    const path = folderOfTest();
    for (const tool of ['ip', 'sleep', ...tools]) symlinkSync(locate(tool) ?? '', join(path, tool));
    const env = [
      `PATH=${path}`,
      `SERF_EVENT=duty-${event}`,
      ...(leaseMs ? [`REEVE_DUTY_LEASE_MS=${leaseMs}`] : []),
    ];
    const [program = '', ...words] = [...net.enter('lb'), 'env', '-i', ...env, SCRIPT, address, 'eth0'];
    const { status, stderr } = spawnSync(program, words, { encoding: 'utf8' });
    return { status, stderr };
  }
  const OK = { status: 0, stderr: '' };
  const shown = (ip: string): string => net.shell('lb', `ip address show dev eth0 to ${ip}`);
  const lifetime = (ip: string): number => Number(/valid_lft (\d+)sec/.exec(shown(ip))?.[1]);

  it.each([
    [V4, 32, 'perl'],
    [V4, 32, 'arping'],
    [V6, 128, 'perl'],
    [V6, 128, 'ndptool'],
  ])("corrects a neighbour's cache entry for %s/%i with %s", async (ip, prefix, tool) => {
    const mac = /link\/ether (\S+)/.exec(net.shell('lb', 'ip link show eth0'))?.[1] ?? 'unknown';
    await until(
      'a link-local address',
      () => net.shell('lb', 'ip -6 address show scope link -tentative') !== '' || tool !== 'ndptool',
    );
    net.shell('client', `ip neighbour add ${ip} dev eth0 lladdr ${STALE_MAC} nud reachable`);
    expect(run('acquired', `${ip}/${prefix}`, { tools: [tool] })).toEqual(OK);
    await until('the new hardware address', () =>
      net.shell('client', `ip neighbour show ${ip}`).includes(mac),
    );
  });

  it.each([`${V4}/32`, `${V6}/128`])('adds %s and warns if no program can announce it', (address) => {
    const { status, stderr } = run('acquired', address, { tools: [] });
    expect(stderr).toContain('Warning: cannot announce');
    expect(status).toBe(0);
    expect(shown(address)).toContain(address);
  });

  it.each([
    [V4, 32, 4],
    [V4, 24, 4],
    [V4, 25, 4],
    [V6, 64, 6],
    [V6, 128, 6],
  ] as const)('does not make %s/%i the source of outgoing traffic', (ip, prefix, family) => {
    expect(run('acquired', `${ip}/${prefix}`)).toEqual(OK);
    expect(run('verify', `${ip}/${prefix}`)).toEqual(OK);
    const route = net.shell('lb', `ip route get ${net.address('client', family)}`);
    expect(route).toContain(`src ${net.address('lb', family)} `);
  });

  it.each([`${V4}/32`, `${V6}/128`])(
    'gives %s the lifetime of the current lease, or none without a lease',
    async (address) => {
      expect(run('acquired', address)).toEqual(OK);
      expect(shown(address)).toContain('valid_lft forever');
      expect(run('verify', address, { leaseMs: '10000' })).toEqual(OK);
      expect(lifetime(address)).toBeGreaterThan(2);
      expect(run('verify', address)).toEqual(OK);
      expect(shown(address)).toContain('valid_lft forever');
      expect(run('verify', address, { leaseMs: '1000' })).toEqual(OK);
      await until('the kernel to remove the address', () => shown(address) === '');
      expect(run('verify', address)).toEqual({
        status: 1,
        stderr: expect.stringContaining('is missing from eth0'),
      });
      expect(run('lost', address)).toEqual(OK);
    },
  );

  /** The host's addresses and routes, without link-local addresses and the remaining lifetimes, which both change. */
  const network = (): readonly string[] =>
    net
      .shell('lb', 'ip -o address show scope global; ip -4 route; ip -6 route')
      .replace(/\b\d{4,}sec/g, 'long')
      .split('\n')
      .filter((line) => !line.startsWith('fe80:'));
  const sourceFor = (ip: string) => /src (\S+)/.exec(net.shell('lb', `ip route get ${ip}`))?.[1];

  it.each([`${V4}/24`, `${V4}/25`, `${V4}/16`, `${V6}/64`, `${V6}/112`, `${V6}/128`])(
    "leaves the host's addresses and routes unchanged while it holds and releases %s",
    (address) => {
      const lifetime = 'valid_lft 86400 preferred_lft 86400';
      net.shell(
        'lb',
        `ip address del fd78::1/64 dev eth0; ip address add fd78::1/64 dev eth0 nodad ${lifetime}`,
      );
      const before = network();
      for (const event of ['acquired', 'verify'])
        expect(run(event, address, { leaseMs: '10000' })).toEqual(OK);
      expect(network().filter((line) => !/^\d+: .*100\//.test(line))).toEqual(before);
      expect(run('lost', address)).toEqual(OK);
      expect(network()).toEqual(before);
    },
  );

  it("does not become the primary address if the host's address arrives later", () => {
    net.shell('lb', 'echo 0 | tee /proc/sys/net/ipv4/conf/*/promote_secondaries');
    const before = network();
    net.shell('lb', 'ip -4 address flush dev eth0');
    expect(run('acquired', `${V4}/24`)).toEqual(OK);
    net.shell('lb', 'ip address add 10.78.0.1/24 dev eth0');
    expect(sourceFor('10.78.0.2')).toBe('10.78.0.1');
    expect(run('lost', `${V4}/24`)).toEqual(OK);
    expect(network()).toEqual(before);
  });

  it.each([
    ['10.79.1.100/23', '10.79.0.2'],
    ['fd79::100/64', 'fd79::2'],
  ])('has a route to the subnet of %s only while it holds the address', async (address, peer) => {
    const before = network();
    const hasRoute = () => net.shell('lb', `ip route get ${peer} 2>&1 || true`).includes('dev eth0');
    for (const event of ['acquired', 'verify']) expect(run(event, address)).toEqual(OK);
    expect(hasRoute()).toBe(true);
    expect(run('lost', address)).toEqual(OK);
    expect(network()).toEqual(before);
    expect(run('acquired', address)).toEqual(OK);
    expect(run('verify', address, { leaseMs: '1000' })).toEqual(OK);
    // The kernel may keep using an expired IPv6 route until its next garbage collection.
    if (address.includes(':')) expect(net.shell('lb', 'ip -6 route show fd79::/64')).toContain('expires');
    else await until('the route to expire', () => !hasRoute());
  });

  it.each(['10.78.0.1/24', '10.78.0.1/32', 'fd78::1/64', 'fd78::1/128'])(
    "neither takes over nor removes the host's own address %s",
    (address) => {
      const before = network();
      expect(run('acquired', address, { leaseMs: '2000' })).toEqual({
        status: 1,
        stderr: expect.stringContaining("this host's own address"),
      });
      expect(run('lost', address)).toEqual(OK);
      expect(network()).toEqual(before);
    },
  );

  it.each([
    [`${V4}/24`, ''],
    [`${V4}/32`, ''],
    [`${V6}/64`, 'nodad preferred_lft 0'],
  ])('renews and removes %s that an older script has added', (address, flags) => {
    const before = network();
    for (const events of [['lost'], ['verify', 'lost'], ['acquired', 'lost']]) {
      net.shell('lb', `ip address add ${address} dev eth0 ${flags}`);
      for (const event of events) expect(run(event, address)).toEqual(OK);
      expect(network()).toEqual(before);
    }
  });

  it('repeats the announcement after the run has ended', async () => {
    expect(run('acquired', `${V4}/32`)).toEqual(OK);
    net.shell('client', `ip neighbour add ${V4} dev eth0 lladdr ${STALE_MAC} nud reachable`);
    await until(
      'a repeated announcement',
      () => !net.shell('client', `ip neighbour show ${V4}`).includes(STALE_MAC),
    );
  });

  it('repairs an IPv6 address that failed duplicate address detection', async () => {
    net.shell('client', `ip address add ${V6}/128 dev eth0 nodad`);
    net.shell('lb', `ip address add ${V6}/128 dev eth0`);
    await until('the detection to fail', () => shown(V6).includes('dadfailed'));
    expect(run('acquired', `${V6}/128`)).toEqual(OK);
    expect(shown(V6)).toMatch(/^(?!.*tentative).*nodad/s);
  });

  it.each([
    [`${V6}/64`, '-bind=[::]', '[fd78::1]:7946'],
    [`${V4}/16`, '-bind=0.0.0.0', '10.78.0.1:7946'],
  ])('does not let an agent advertise %s that a crash left on the interface', async (address, bind, own) => {
    const conf = `-config-dir=${folderOfTest()}`;
    const reeve = reeveCommand().join(' ');
    net.shell('lb', `${reeve} recipe add address ${conf} -systemd=false -set address=${address}`);
    net.shell('lb', `ip address add ${address} dev eth0`);
    net.shell('lb', `${reeve} run ${conf} -node=lb '${bind}' >/dev/null 2>&1 &`);
    const members = await until(
      'the agent',
      () => net.shell('lb', `${reeve} members -rpc-addr=127.0.0.1:7373 || true`) || undefined,
    );
    expect(members).toContain(own);
  });

  it('fails while the interface is down', () => {
    net.shell('lb', 'ip link set eth0 down');
    expect(run('acquired', `${V4}/32`)).toEqual({
      status: 1,
      stderr: expect.stringContaining('eth0 is down'),
    });
  });
});
