import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const ipOf = (n: number): string => `127.87.54.${n}`;

/** Asks agent `n` through c-ares. Returns the sorted addresses, or the error code. */
function lookUp(n: number, name: string): Promise<string> {
  const resolver = new Resolver({ timeout: 5_000, tries: 1 });
  resolver.setServers([`${ipOf(n)}:8600`]);
  return resolver.resolve4(name).then(
    (ips) => ips.sort().join(' '),
    (error: NodeJS.ErrnoException) => String(error.code),
  );
}

const answers = (n: number, name: string, expected: string) =>
  until(`agent ${n} to answer ${name} with ${expected}`, async () => (await lookUp(n, name)) === expected);

it('answers after joining, follows a duty, and drops the killed peer of a cluster of two', async () => {
  const config = join(folderOfTest(), 'config.json');
  writeFileSync(config, JSON.stringify({ duties: { primary: { lease: '1s' } }, retry_interval: '1s' }));
  const start = (n: number, ...more: string[]) =>
    startReeve({
      name: `n${n}`,
      ip: ipOf(n),
      args: [`-dns-addr=${ipOf(n)}`, '-tag=role=web', `-config-file=${config}`, ...more],
    });
  await start(2, `-retry-join=${ipOf(1)}`);
  await answers(2, 'web.service.reeve', 'ESERVFAIL');
  const first = await start(1);
  await answers(2, 'web.service.reeve', `${ipOf(1)} ${ipOf(2)}`);
  expect(await lookUp(2, 'web.nearest.reeve')).toBe(ipOf(2));
  await until('an owner', async () => (await lookUp(1, 'primary.duty.reeve')).startsWith('127.'));
  // Poll during the move, because n2 takes the duty back if n1 later stalls for longer than the lease.
  await Promise.all([first.cli(['duty', 'move', 'primary']), answers(2, 'primary.duty.reeve', ipOf(1))]);

  first.kill('SIGKILL');
  await answers(2, 'n1.node.reeve', 'ENOTFOUND');
  expect(await lookUp(2, 'web.service.reeve')).toBe(ipOf(2));
  await answers(2, 'primary.duty.reeve', ipOf(2));
}, 60_000);

it('reports a port that is in use, and applies DNS settings on reload', async () => {
  const config = join(folderOfTest(), 'config.json');
  writeFileSync(config, '{}');
  const agent = await startReeve({ name: 'n3', ip: ipOf(3), args: [`-config-file=${config}`] });
  const reload = (values: object): void => {
    writeFileSync(config, JSON.stringify(values));
    agent.kill('SIGHUP');
  };
  const other = createSocket('udp4').unref();
  await once(other.bind(8_600, ipOf(3)), 'listening');
  reload({ dns_addr: ipOf(3) });
  await until('the problem', async () =>
    (await agent.cli(['health'])).stdout.includes('DNS server cannot listen'),
  );
  other.close();
  reload({ dns_addr: ipOf(3), dns_domain: 'consul' });
  await answers(3, 'n3.node.dc1.consul', ipOf(3));
  expect(await lookUp(3, 'n3.node.reeve')).toBe('EREFUSED');
  reload({});
  await answers(3, 'n3.node.consul', 'ECONNREFUSED');
}, 60_000);

it('never denies a healthy service while its host or the DNS server restarts', async () => {
  const config = join(folderOfTest(), 'config.json');
  const checks = { up: { run: 'true' } };
  writeFileSync(config, JSON.stringify({ checks, services: { api: { port: 80, checks: ['up'] } } }));
  // With this profile, a slow restart does not make the member fail.
  const start = (n: number, arg: string) =>
    startReeve({ name: `n${n}`, ip: ipOf(n), args: ['-profile=wan', `-dns-addr=${ipOf(n)}`, arg] });
  const agents = [await start(4, `-config-file=${config}`), await start(5, `-join=${ipOf(4)}`)];
  await answers(5, 'api.service.reeve', ipOf(4));
  const seen = new Set<string>();
  let isRestarting = true;
  const polling = [4, 5].map(async (n) => {
    while (isRestarting) {
      seen.add(await lookUp(n, 'api.service.reeve'));
      await sleep(5);
    }
    seen.add(await lookUp(n, 'api.service.reeve'));
  });
  try {
    for (const agent of agents) expect((await agent.cli(['restart'])).code).toBe(0);
  } finally {
    isRestarting = false;
    await Promise.all(polling);
  }
  expect([...seen].filter((answer) => answer !== 'ECONNREFUSED' && answer !== 'ETIMEOUT')).toEqual([ipOf(4)]);
}, 60_000);
