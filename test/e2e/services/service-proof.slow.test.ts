import { randomUUID } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { MaintRecord } from '../../../src/api/maintenance.ts';
import { describeWithHaproxy, HAPROXY_BIN, SERF_BIN } from '../../support/interop.ts';
import {
  invalidVersions,
  listed,
  outcomeOf,
  type Phase,
  phase,
  report,
} from '../../support/load-balancer/phases.ts';
import { BALANCER, MAX_CHANGE_MS, Site } from '../../support/load-balancer/site.ts';
import { until } from '../../support/until.ts';

/**
 * What an operator does to hosts in service, before a client that counts: no request may be lost to a check that fails, to a
 * maintenance, or to the restart and upgrade of agents. After each host is taken out its web server is killed, so that a
 * single request too late is seen. The last host runs the real Serf where there is one.
 */

const WEBS = ['web0', 'web1', 'web2', 'web3'];
const SERF_HOST = 'web3';
/** So many answers by others in a row, in a second, and nothing is sent to a host any more. */
const QUIET_ANSWERS = 100;
/** Requests that each phase must contain. */
const MIN_REQUESTS = 50;
/** A web server that stalls on a busy machine must not cause a 504. */
const TIMEOUTS = ['timeout server 9s'];

const without = (host: string): string[] => WEBS.filter((web) => web !== host);

let site: Site | undefined;
afterAll(() => site?.close());

const sick = (at: Site, host: string): string => join(at.folder, `${host}.sick`);

/** An agent with a state directory and a check that a file makes fail. */
function startAgent(at: Site, host: string): void {
  at.startAgent(host, 'web', {
    state_dir: join(at.folder, `${host}.state`),
    checks: { web: { run: `test ! -e ${sick(at, host)}`, interval: '1s', failures: 2 } },
  });
}

async function maintain(at: Site, host: string, on: boolean): Promise<MaintRecord> {
  const body = { By: 'anna', ForMs: 0, On: on, Reason: 'new disk' };
  return at.rpc(host, (client) => client.ask<MaintRecord>('maint-set', body));
}

async function tagOf(at: Site, host: string, tag: string): Promise<string | undefined> {
  const members = await at.rpc(BALANCER, (client) => client.members());
  return members.find(({ name }) => name === host)?.tags.get(tag);
}

/** Waits as an operator does before the service is stopped. */
async function drained(at: Site, host: string): Promise<void> {
  const before = at.asked.length;
  await until(
    `nothing is sent to ${host}`,
    () => {
      const last = at.asked.slice(before).slice(-QUIET_ANSWERS);
      return last.length === QUIET_ANSWERS && last.every(({ by }) => by !== host);
    },
    MAX_CHANGE_MS,
  );
  // A stalled server sends no answers either, although the old worker still waits for them.
  await at.untilReloaded();
}

async function started(): Promise<Site> {
  const haproxy = HAPROXY_BIN ?? 'haproxy';
  const made = await Site.open({
    webs: WEBS,
    haproxy,
    server: 'weight 1',
    loopback: '127.113.3',
    rate: 100,
    defaults: TIMEOUTS,
  });
  site = made;
  await Promise.all(WEBS.map((web) => made.startWeb(web)));
  made.startAgent(BALANCER);
  for (const web of without(SERF_HOST)) startAgent(made, web);
  await made.untilAlive(BALANCER, WEBS.length);
  if (SERF_BIN === undefined) startAgent(made, SERF_HOST);
  else made.startSerf(SERF_HOST, SERF_BIN);
  await listed(made, WEBS);
  await made.startBalancer();
  made.startLoad();
  await until('the first hundred answers', () => made.asked.length >= 100, MAX_CHANGE_MS);
  return made;
}

/** The agent ends as a package's upgrade ends it, and another process goes on. */
async function restarted(at: Site, host: string, signal: NodeJS.Signals): Promise<void> {
  const agent = at.agent(host);
  const gone = new Promise((resolve) => agent?.once('exit', resolve));
  agent?.kill(signal);
  await gone;
  if (host === BALANCER) at.startAgent(host);
  else startAgent(at, host);
  await until(
    `${host} answers again`,
    () => at.rpc(host, (client) => client.members()).then(() => true),
    MAX_CHANGE_MS,
  );
}

/** Waits until the balancer has rendered its file from the current state of a host whose check passes. */
async function rendered(at: Site, host: string): Promise<void> {
  const marker = randomUUID();
  await at.rpc(host, (client) => client.updateTags(new Map([['marker', marker]])));
  await until(
    `the balancer sees the new tag of ${host}`,
    async () => (await tagOf(at, host, 'marker')) === marker,
    MAX_CHANGE_MS,
  );
  await until(
    `the check of ${host} passes`,
    async () => (await tagOf(at, host, 'health')) === 'passing',
    MAX_CHANGE_MS,
  );
  await at.rpc(BALANCER, (client) => client.runRenderer('haproxy'));
}

/** A phase that continues until the client has sent enough requests to notice a loss. */
function loadedPhase(at: Site, name: string, event: () => Promise<void>): Promise<Phase> {
  return phase(name, async () => {
    await event();
    const before = at.asked.length;
    await until('more requests', () => at.asked.length >= before + MIN_REQUESTS, MAX_CHANGE_MS);
  });
}

async function story(at: Site): Promise<Phase[]> {
  return [
    await loadedPhase(at, 'a check fails, then its service is killed', async () => {
      writeFileSync(sick(at, 'web0'), '');
      await listed(at, without('web0'));
      expect(await tagOf(at, 'web0', 'health')).toBe('failing');
      await drained(at, 'web0');
      at.stopWeb('web0');
    }),
    await loadedPhase(at, 'it works again', async () => {
      await at.startWeb('web0');
      rmSync(sick(at, 'web0'));
      await listed(at, WEBS);
    }),
    await loadedPhase(at, 'maint on, then its service is killed', async () => {
      // The next phase needs the change on disk. If a lab keeps the disk busy, a note says that it is not saved yet.
      await expect
        .poll(() => maintain(at, 'web1', true), { timeout: MAX_CHANGE_MS })
        .toMatchObject({ on: true, notes: [] });
      await listed(at, without('web1'));
      await drained(at, 'web1');
      at.stopWeb('web1');
    }),
    await loadedPhase(at, 'kill -9 of its agent, which comes back', async () => {
      await restarted(at, 'web1', 'SIGKILL');
      await until(
        'it is in maintenance',
        async () => (await tagOf(at, 'web1', 'maint')) === 'new disk (anna)',
        MAX_CHANGE_MS,
      );
      await rendered(at, 'web1');
      expect(at.servers()).not.toContain('web1');
    }),
    await loadedPhase(at, 'maint off', async () => {
      await at.startWeb('web1');
      await maintain(at, 'web1', false);
      await listed(at, WEBS);
    }),
    await loadedPhase(at, 'upgrade of a web server’s agent', async () => {
      await restarted(at, 'web2', 'SIGTERM');
      await rendered(at, 'web2');
      await listed(at, WEBS);
    }),
    await loadedPhase(at, 'upgrade of the balancer’s agent', async () => {
      await restarted(at, BALANCER, 'SIGTERM');
      await at.untilAlive(BALANCER, WEBS.length + 1);
      await rendered(at, 'web0');
      await listed(at, WEBS);
    }),
  ];
}

describeWithHaproxy('hosts that are taken out of service and back', () => {
  it('lose no request', { timeout: 170_000 }, async () => {
    const at = await started();
    const phases = await story(at);
    await at.untilRequestsEnded();
    const outcomes = phases.map((one) => outcomeOf(at, one));
    console.info(report(outcomes));
    expect(
      outcomes.flatMap(({ name, failures }) => failures.map(({ trouble }) => `${name}: ${trouble}`)),
    ).toEqual([]);
    expect([...(outcomes[2]?.answering ?? [])]).not.toContain('web1');
    expect(at.asked.some(({ by }) => by === SERF_HOST)).toBe(true);
    expect(invalidVersions(at, HAPROXY_BIN ?? 'haproxy')).toEqual([]);
  });
});
