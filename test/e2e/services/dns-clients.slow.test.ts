import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { findProgram } from '../../../src/recipes/checker.ts';
import { reeveCommand, stopAll } from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { DnsHost, UPSTREAM_IP } from '../../support/host/dns-host.ts';
import { NO_MOUNTS } from '../../support/host/mounts.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { until } from '../../support/until.ts';

/** Real DNS clients and resolvers query a cluster of four agents. The service `big` has 500 instances. */

/** `.ci/run` unpacks systemd-resolved into this directory, because installing the package replaces /etc/resolv.conf. */
const RESOLVED_ROOT = process.env['SYSTEMD_RESOLVED_ROOT'] ?? '/';
const RESOLVED = ['usr/lib', 'lib']
  .map((lib) => join(RESOLVED_ROOT, lib, 'systemd/systemd-resolved'))
  .find((path) => existsSync(path));

const POLL = { timeout: 20_000, interval: 100 };
const AGENTS = [1, 2, 3, 4];
const WEB = AGENTS.map((n) => `127.0.0.${n}`);
const bigOf = (n: number): string[] => Array.from({ length: 125 }, (_, index) => `127.88.${n}.${index + 1}`);
const BIG = AGENTS.flatMap(bigOf).sort();

/** Returns the reason to skip tests that need the programs, and prints it. CI must not skip a missing program. */
function skipReason(programs: Readonly<Record<string, string | undefined>>): string | undefined {
  const missing = Object.keys(programs).filter((name) => programs[name] === undefined);
  const notInstalled = missing.length === 0 ? undefined : `not installed: ${missing.join(', ')}`;
  if (notInstalled !== undefined && process.env['REEVE_REQUIRE_INTEROP'] === '1')
    throw new Error(notInstalled);
  const reason = NO_NAMESPACES ?? NO_MOUNTS ?? notInstalled;
  if (reason !== undefined) process.stdout.write(`     SKIPPED  tests of DNS clients: ${reason}\n`);
  return reason;
}

const pathOf = (name: string): string | undefined => findProgram(name, process.env['PATH']);
const program = (name: string): string => pathOf(name) ?? name;
const lacks = (...names: string[]): boolean =>
  skipReason(Object.fromEntries(names.map((name) => [name, pathOf(name)]))) !== undefined;

/** The example in the manual that has this language, so that the tests run the configuration that users copy. */
function example(language: string): string {
  const page = readFileSync(new URL('../../../docs/dns.md', import.meta.url), 'utf8');
  return page.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? expect.fail(`no ${language} example`);
}

describe.skipIf(lacks('dig', 'dnsmasq'))('DNS clients', { timeout: 60_000 }, () => {
  const folder = folderOfFile();
  let host: DnsHost;

  const reeve = async (...args: string[]): Promise<void> => {
    expect(await host.run(...reeveCommand(), ...args)).toMatchObject({ code: 0 });
  };
  const dig = async (...args: string[]): Promise<readonly string[]> => {
    const { stdout } = await host.run('dig', '@127.0.0.1', '-p', '8600', '+short', ...args);
    return stdout.split('\n').filter(Boolean).sort();
  };
  const startForTest = (...command: string[]): void => onTestFinished(host.start(...command));
  const register = (name: string, address: string): Promise<void> =>
    reeve('services', 'register', `-name=${name}`, `-address=${address}`, '-port=8080');

  beforeAll(async () => {
    host = await DnsHost.open(folder);
    for (const n of AGENTS) {
      const big = bigOf(n).map((address, index) => [`big${index}`, { name: 'big', address, port: 8080 }]);
      const services = { web: { port: 8080 }, ...Object.fromEntries(big) };
      const join = n === 1 ? {} : { retry_join: [WEB[0]], retry_interval: '1s' };
      host.write(`reeve${n}/agent.json`, JSON.stringify({ services, dns_addr: `127.0.0.${n}`, ...join }));
    }
    for (const directory of ['dnsmasq.d', 'unbound/unbound.conf.d', 'systemd/resolved.conf.d']) {
      host.write(`${directory}/.keep`, '');
    }
    await Promise.all(
      ['dnsmasq-forward', 'systemd-resolved', ...(pathOf('unbound') ? ['unbound'] : [])].map((name) =>
        reeve('recipe', 'add', name, '-config-dir=/etc/reeve1', '-set=reload=', '-systemd=false'),
      ),
    );
    for (const n of AGENTS) {
      const flags = [`-node=n${n}`, `-bind=127.0.0.${n}`, `-rpc-addr=127.0.0.${n}:7373`];
      host.start(...reeveCommand(), 'run', ...flags, `-config-dir=/etc/reeve${n}`);
    }
    // The upstream server knows one name. It answers NXDOMAIN for all other names, as a public resolver would.
    const upstream = ['--host-record=www.example.org,192.0.2.1', '--address=/#/'];
    host.start(...dnsmasq(UPSTREAM_IP), ...upstream);
    await until('500 instances', async () => (await dig('big.service.reeve')).length === BIG.length, 60_000);
  }, 120_000);

  afterAll(stopAll);

  function dnsmasq(address: string): string[] {
    const flags = ['--no-daemon', '--no-resolv', '--bind-interfaces', `--listen-address=${address}`];
    return [program('dnsmasq'), ...flags];
  }

  it('dig receives all 500 instances over TCP and after truncation', async () => {
    expect(await dig('+tcp', 'big.service.reeve')).toEqual(BIG);
    expect(await dig('+noedns', 'big.service.reeve')).toEqual(BIG);
    expect(new Set(await dig('big.service.reeve', 'SRV')).size).toBe(500);
    expect(await dig('_web._tcp.service.reeve', 'SRV')).toEqual(
      AGENTS.map((n) => expect.stringMatching(`^1 1 8080 n${n}\\.node\\.`)),
    );
  });

  /** Verifies that glibc resolves cluster names and other names through the resolver at `address`. */
  async function expectResolution(address: string, newService: string): Promise<void> {
    host.write('resolv.conf', `nameserver ${address}\n`);
    await expect.poll(() => host.getent('hosts', 'web.service.reeve'), POLL).toEqual(WEB);
    await expect.poll(() => host.getent('hosts', 'www.example.org'), POLL).toEqual(['192.0.2.1']);
    expect(await host.getent('ahosts', 'big.service.reeve')).toEqual(BIG);
    expect(await host.getent('ahosts', 'web.nearest.reeve')).toEqual([WEB[0]]);

    // Neither a negative nor a positive answer may be cached, so the first lookup after a change must see the change.
    const name = `${newService}.service.reeve`;
    expect(await host.getent('ahosts', name)).toEqual([]);
    await register(newService, '10.1.2.3');
    expect(await host.getent('ahosts', name)).toEqual(['10.1.2.3']);
    await reeve('services', 'deregister', newService);
    expect(await host.getent('ahosts', name)).toEqual([]);
  }

  it('glibc resolves through dnsmasq with rebind protection, and sees changes immediately', async () => {
    await expect.poll(() => host.has('dnsmasq.d/reeve-forward.conf'), POLL).toBe(true);
    const options = ['--conf-dir=/etc/dnsmasq.d', '--stop-dns-rebind', '--rebind-domain-ok=example.org'];
    startForTest(...dnsmasq('127.0.1.1'), ...options, `--server=${UPSTREAM_IP}`);
    await expectResolution('127.0.1.1', 'after-dnsmasq');
  });

  it.skipIf(lacks('unbound'))(
    'glibc resolves through Unbound with a minimum TTL, and sees changes immediately',
    async () => {
      await expect.poll(() => host.has('unbound/unbound.conf.d/reeve.conf'), POLL).toBe(true);
      const config = `include-toplevel: "/etc/unbound/unbound.conf.d/*.conf"
server:
  interface: 127.0.1.2
  username: ""
  chroot: ""
  use-syslog: no
  cache-min-ttl: 300
  serve-expired: yes
  private-address: 10.0.0.0/8
  # No answer matches this trust anchor, so only domains that are declared insecure resolve.
  trust-anchor: ". DS 1 8 2 ${'0'.repeat(64)}"
  domain-insecure: example.org
forward-zone:
  name: "."
  forward-addr: ${UPSTREAM_IP}
`;
      startForTest(program('unbound'), '-d', '-p', '-c', host.write('unbound/unbound.conf', config));
      await expectResolution('127.0.1.2', 'after-unbound');
    },
  );

  it.skipIf(skipReason({ 'systemd-resolved': RESOLVED }))(
    'glibc resolves through systemd-resolved, and sees changes immediately',
    async () => {
      await expect.poll(() => host.has('systemd/resolved.conf.d/reeve.conf'), POLL).toBe(true);
      host.write('resolv.conf', 'nameserver 127.0.0.53\n');
      host.write('systemd/resolved.conf', '[Resolve]\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\nDNSSEC=no\n');
      startForTest(RESOLVED ?? '');
      await expectResolution('127.0.0.53', 'after-resolved');

      // systemd-resolved asks both servers about an address in another subnet, and only the agent has a name for it.
      await register('elsewhere', '10.8.0.7');
      expect(await dig('-x', '10.8.0.7')).toEqual(['elsewhere.service.reeve.']);
      expect(await host.getent('hosts', '10.8.0.7')).toEqual([]);
    },
  );

  it('the systemd-resolved recipe refuses a host that has another global DNS server or domain', async () => {
    const check = () =>
      host.run('/etc/reeve1/systemd-resolved.sh', '/etc/systemd/resolved.conf.d/reeve.conf');
    host.write('systemd/resolved.conf.d/other.conf', '[Resolve]\n#DNS=192.0.2.1\nDNS=\n');
    expect(await check()).toMatchObject({ code: 0 });
    host.write('systemd/resolved.conf.d/other.conf', `[Resolve]\nDNS=${UPSTREAM_IP}\n`);
    expect(await check()).toMatchObject({ code: 1, stderr: expect.stringContaining('other.conf sets') });
    host.write('systemd/resolved.conf.d/other.conf', '[Resolve]\nDomains=~reeve service.Reeve.\n');
    expect(await check()).toMatchObject({ code: 0 });
    host.write('systemd/resolved.conf.d/other.conf', '[Resolve]\nDomains=~reeve example.org\n');
    expect(await check()).toMatchObject({ code: 1, stderr: expect.stringContaining('a global domain') });
    const checkWith = async (domains: string) => {
      const resolvectl = host.write('mock/resolvectl', `#!/bin/sh\necho 'Global: example.org\n${domains}'\n`);
      await host.run('chmod', '+x', resolvectl);
      const path = `PATH=${dirname(resolvectl)}:/usr/bin:/bin`;
      return host.run(
        'env',
        path,
        '/etc/reeve1/systemd-resolved.sh',
        '/etc/systemd/resolved.conf.d/reeve.conf',
        'reeve',
      );
    };
    expect(await checkWith('Link 2 (eth0): lan ~example.org')).toMatchObject({ code: 0 });
    expect(await checkWith('Link 2 (eth0): org')).toMatchObject({ code: 1 });
    host.write('systemd/resolved.conf.d/other.conf', '');
  });

  it.skipIf(lacks('haproxy', 'curl'))('HAProxy fills server templates and follows changes', async () => {
    const config = `defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
listen stats
  bind 127.0.0.1:8404
  stats uri /
  stats show-legends
${example('haproxy').replace(' check', '')}
backend srv
  server-template srv 500 _big._tcp.service.reeve resolvers reeve init-addr none
backend a
  server-template a 500 big.service.reeve:8080 resolvers reeve resolve-prefer ipv4 init-addr none
`;
    startForTest(program('haproxy'), '-db', '-f', host.write('haproxy.cfg', config));
    const servers = async (backend: string): Promise<readonly string[]> => {
      const { stdout } = await host.run('curl', '-s', '--noproxy', '*', 'http://127.0.0.1:8404/;csv');
      const rows = stdout
        .split('\n')
        .filter((row) => row.startsWith(`${backend},`) && !row.includes('MAINT'));
      return rows.flatMap((row) => /,([\d.]+):8080,/.exec(row)?.[1] ?? []).sort();
    };
    await expect.poll(() => servers('web'), POLL).toEqual(WEB);
    await expect.poll(() => servers('srv'), POLL).toEqual(BIG);
    await expect.poll(() => servers('a'), POLL).toEqual(BIG);
    await reeve('maint', 'on', '-service=web');
    await expect.poll(() => servers('web'), POLL).toEqual(WEB.slice(1));
    await reeve('maint', 'off', '-service=web');
    await expect.poll(() => servers('web'), POLL).toEqual(WEB);
  });

  it.skipIf(lacks('nginx', 'curl'))(
    'nginx starts before a service exists and follows its address',
    async () => {
      const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
      const config = `daemon off; master_process off; pid /run/nginx.pid; error_log stderr;
events {}
http {
  access_log off;
  ${temporary.map((name) => `${name}_temp_path /run/${name};`).join(' ')}
  server { listen 8080; return 200 $server_addr; }
  ${example('nginx')}
}`;
      startForTest(program('nginx'), '-e', 'stderr', '-c', host.write('nginx.conf', config));
      const get = async (): Promise<string> =>
        (await host.run('curl', '-s', '--noproxy', '*', 'http://127.0.0.1/')).stdout;
      await expect.poll(get, POLL).toContain('502 Bad Gateway');
      for (const address of ['127.89.0.1', '127.89.0.2']) {
        await register('api', address);
        await expect.poll(get, POLL).toBe(address);
      }
    },
  );
});
