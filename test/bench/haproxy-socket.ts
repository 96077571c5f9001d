import { setTimeout as sleep } from 'node:timers/promises';
import { HAPROXY_BIN } from '../support/interop.ts';
import { BALANCER, MAX_CHANGE_MS } from '../support/load-balancer/site.ts';
import { openSocketSite, serving, startHost } from '../support/load-balancer/socket-site.ts';
import { until } from '../support/until.ts';
import { timeUntil } from './fleet.ts';

/**
 * Measures the time from `kill -9` of an agent until HAProxy's socket shows the host out of service in every backend.
 * Run: npm run bench -- haproxy-socket. The variables HOSTS and ROUNDS change the size.
 */

const HOSTS = Number(process.env['HOSTS'] ?? 23);
const ROUNDS = Number(process.env['ROUNDS'] ?? 5);
const POLL_MS = 10;
/** The time for agents to open their liveness connections after a join. */
const REST_MS = 5_000;

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

if (HAPROXY_BIN === undefined) throw new Error('HAProxy is not installed');
const hosts = Array.from({ length: HOSTS }, (_, index) => `web${index}`);
const site = await openSocketSite(HAPROXY_BIN, hosts, '127.113.33', 'lan');
try {
  print(
    '| Killed host | Agent reports the failure (ms) | HAProxy stops using the host (ms) | Render with commands (ms) | Reloads |',
  );
  print('| --- | ---: | ---: | ---: | ---: |');
  for (const host of hosts.slice(-ROUNDS)) {
    await sleep(REST_MS);
    const reloads = site.versions().length;
    const isFailed = (): boolean => site.log(BALANCER).includes(`EventMemberFailed: ${host} `);
    const isUnused = async (): Promise<boolean> =>
      !(await serving(site)).some((one) => one.endsWith(`/${host}`));
    site.agent(host)?.kill('SIGKILL');
    const [failedMs, unusedMs] = await Promise.all([
      timeUntil('the failure is reported', isFailed, 60_000, POLL_MS),
      timeUntil('HAProxy stops using the host', isUnused, 60_000, POLL_MS),
    ]);
    const [renderer] = await site.rpc(BALANCER, async (client) => {
      await until(
        'the render has ended',
        async () => (await client.renderers())[0]?.state === 'idle',
        MAX_CHANGE_MS,
      );
      return await client.renderers();
    });
    const renderMs = renderer?.attempts.findLast(({ outcome }) => outcome !== 'unchanged')?.durationMs;
    print(`| ${host} | ${failedMs} | ${unusedMs} | ${renderMs} | ${site.versions().length - reloads} |`);
    startHost(site, host, 'lan');
    await until('the host is back', async () => (await serving(site)).length === 2 * HOSTS, MAX_CHANGE_MS);
  }
} finally {
  await site.close();
}
