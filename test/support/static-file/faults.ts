import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { waitForMember } from '../agents.ts';
import { CHECK_INTERVAL_MS } from './balancer.ts';
import { servedBy } from './client.ts';
import type { HostName, Site } from './site.ts';

/** Compares both sides during one phase of a fault. `session` is what should become of an open session to web2. */
export type Measure = (
  phase: string,
  play: () => Promise<void>,
  session?: 'survives' | 'ends',
) => Promise<void>;

const DRAIN_WAIT_MS = 2_000;
/** Long enough that losing every request, instead of half of them, exceeds the tolerance. */
const CRASH_MS = 20_000;
/** The client of a bad request gives up after this time. */
const BAD_REQUEST_TIMEOUT_MS = 2_000;

const twoChecks = (): Promise<void> => sleep(2 * CHECK_INTERVAL_MS);

const untilListed = (site: Site, host: HostName): Promise<void> =>
  site.untilAll(`a line for ${host}`, (balancer) => balancer.lists(host));

/** The database promotes its replica after HAProxy has noticed the loss, unless it has done so already. */
async function failOver(site: Site): Promise<void> {
  await site.untilAll('the loss of web2', async (balancer) => !(await balancer.uses('web2')));
  site.promote('web1');
  await site.untilAll('the failover', (balancer) => balancer.uses('web1'));
  await twoChecks();
}

/** The host's agent is back before its application is ready. */
async function finishStart(site: Site, host: HostName): Promise<void> {
  await site.startAgent(host);
  await untilListed(site, host);
  await twoChecks();
  site.apps[host].isStarting = false;
  await site.untilAll(`the use of ${host}`, (balancer, name) => name === 'database' || balancer.uses(host));
}

async function boot(site: Site): Promise<void> {
  site.apps.web2.isStarting = true;
  await site.apps.web2.start({ isCold: true });
  await finishStart(site, 'web2');
}

async function drained(
  site: Site,
  host: HostName,
  state: 'drain' | 'maint',
  work: () => Promise<void>,
): Promise<void> {
  await site.setStatic(host, state);
  const { code, stderr } = await site.reeve(
    host,
    'maint',
    'on',
    '-wait',
    `-timeout=${host === 'lb' ? 8 : 40}s`,
  );
  // The balancer's loopback line makes its drain fail, and the operator then leaves the host alone.
  if (host !== 'lb') expect(code, stderr).toBe(0);
  if (code === 0) {
    await sleep(DRAIN_WAIT_MS);
    await site.apps[host].finishRequests();
    await work();
  }
  await site.reeve(host, 'maint', 'off');
  if (host !== 'lb') await untilListed(site, host);
  await site.setStatic(host, 'ready');
}

function repair(site: Site, host: HostName): Promise<void> {
  return drained(site, host, 'drain', async () => {
    site.apps[host].isUnderRepair = true;
    await twoChecks();
    site.apps[host].isUnderRepair = false;
  });
}

/** Sends each balancer one request that the application fails on every host. Only the other requests are counted. */
function badRequest(path: string): (site: Site, measure: Measure) => Promise<void> {
  return (site, measure) =>
    measure(
      'one request',
      async () => {
        const balancers = [
          ...site.pairs.flatMap((pair) => [pair.static, pair.adopted]),
          ...site.setups.flatMap((pair) => [pair.static, pair.shipped]),
        ];
        await Promise.all([
          ...balancers.map(({ listener }) => servedBy(listener, path, { timeoutMs: BAD_REQUEST_TIMEOUT_MS })),
          twoChecks(),
        ]);
      },
      'survives',
    );
}

/** Stops the balancer's agent as systemd does. */
async function stopAgent({ agents }: Site): Promise<void> {
  agents.lb.kill('SIGTERM');
  await agents.lb.gone;
}

async function rejoin({ agents }: Site): Promise<void> {
  for (const host of ['web1', 'web2']) await waitForMember(agents.lb, host, 'alive', 60_000);
  await twoChecks();
}

/** In the order in which they can be played: a deploy leaves no warm server, and a new member stays. */
export const FAULTS = {
  'agent stop': (site, measure) =>
    measure(
      'and start',
      async () => {
        await stopAgent(site);
        await sleep(site.agentOutageMs);
        await site.startAgent('lb');
        await rejoin(site);
      },
      'survives',
    ),
  'isolated restart': (site, measure) =>
    measure(
      'and rejoin',
      async () => {
        const others = [site.agents.web1, site.agents.web2];
        for (const agent of others) agent.kill('SIGSTOP');
        await stopAgent(site);
        await Promise.all([site.startAgent('lb'), sleep(site.agentOutageMs)]);
        for (const agent of others) agent.kill('SIGCONT');
        await rejoin(site);
      },
      'survives',
    ),
  'status 500': badRequest('/error'),
  hang: badRequest('/hang'),
  abort: badRequest('/abort'),
  // The agent stays alive and has no check, so the refusing server stays listed.
  'application crash': (site, measure) =>
    measure('and start', async () => {
      site.apps.web2.stop();
      await sleep(CRASH_MS);
      await site.apps.web2.start();
    }),
  async reboot(site, measure) {
    const shutDown = async (): Promise<void> => {
      site.apps.web2.stop();
      await Promise.all([site.agents.web2.stop(), failOver(site)]);
    };
    await measure('outage', shutDown, 'ends');
    await measure('boot', () => boot(site));
  },
  async 'power loss'(site, measure) {
    const cutPower = (): Promise<void> => {
      site.apps.web2.losePower();
      site.agents.web2.kill('SIGKILL');
      return failOver(site);
    };
    await measure('outage', cutPower, 'ends');
    await measure('boot', () => boot(site));
  },
  async 'fast promotion'(site, measure) {
    const switchOver = async (): Promise<void> => {
      site.apps.web2.losePower();
      site.agents.web2.kill('SIGKILL');
      site.promote('web1');
      await failOver(site);
    };
    await measure('outage', switchOver, 'ends');
    await measure('boot', () => boot(site));
  },
  async drain(site, measure) {
    await measure('web2', () => repair(site, 'web2').then(twoChecks), 'survives');
    if (site.pairs.some(({ name }) => name === 'loopback')) await measure('lb', () => repair(site, 'lb'));
  },
  'rolling deploy': (site, measure) =>
    measure('both hosts', async () => {
      for (const host of ['web2', 'web1'] as const) {
        await drained(site, host, 'maint', async () => {
          site.apps[host].stop();
          await sleep(CHECK_INTERVAL_MS);
          await site.apps[host].start();
        });
      }
    }),
  async 'new member'(site, measure) {
    const join = async (): Promise<void> => {
      site.apps.web3.isStarting = true;
      await site.addStatic('web3');
      await finishStart(site, 'web3');
    };
    await measure('join', join, 'survives');
  },
} satisfies Record<string, (site: Site, measure: Measure) => Promise<void>>;

export type FaultName = keyof typeof FAULTS;
