import { cpSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { VERSION } from '../../../src/base/release.ts';
import { AGENT } from '../../support/agents.ts';
import { earlierProgram, hasCommit } from '../../support/host/earlier-release.ts';
import { describeWithHaproxy, HAPROXY_BIN } from '../../support/interop.ts';
import {
  invalidVersions,
  listed,
  outcomeOf,
  type Phase,
  phase,
  report,
} from '../../support/load-balancer/phases.ts';
import { BALANCER, MAX_CHANGE_MS, Site } from '../../support/load-balancer/site.ts';
import { PREVIOUS } from '../../support/releases.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/**
 * Ten hosts upgrade from the previous release, one after another, while clients send 100 requests per second. As in the Debian package,
 * the program on disk is replaced and each agent restarts itself. No member and no client may notice.
 */

const WHAT = 'a rolling upgrade of ten hosts';
const WEBS = Array.from({ length: 9 }, (_, at) => `web${at}`);
const HOSTS = [...WEBS, BALANCER];
/** Requests that each phase must contain. */
const MIN_REQUESTS = 50;
/** A web server that stalls on a busy machine must not cause a failed request. */
const HAPROXY_DEFAULTS = ['timeout connect 9s', 'timeout server 9s'];

let site: Site | undefined;
afterAll(() => site?.close());

/** Replaces the installed program, and returns its path. The code caches are neither copied nor kept. */
function install(at: Site, program: string): string {
  const folder = join(at.folder, 'installed');
  removeFolder(folder);
  cpSync(dirname(program), folder, { recursive: true, filter: (path) => !/\.js\.\w+-v/.test(path) });
  return join(folder, 'agent.js');
}

function startAgent(at: Site, host: string, program?: string): void {
  // With the local profile, a handover that stalls for three seconds is reported as a failure.
  at.startAgent(host, 'web', { profile: 'lan', state_dir: join(at.folder, `${host}.state`) }, program);
}

async function versions(at: Site): Promise<Set<string | undefined>> {
  const told = HOSTS.map((host) => at.rpc(host, (client) => client.stats()));
  return new Set((await Promise.all(told)).map((stats) => stats.get('agent')?.get('version')));
}

/** Who told of a member that was lost, by host. */
function losses(at: Site): string[] {
  return HOSTS.flatMap((host) =>
    [...at.log(host).matchAll(/EventMember(?:Failed|Leave|Reap).*/g)].map(([event]) => `${host}: ${event}`),
  );
}

async function started(): Promise<Site> {
  const haproxy = HAPROXY_BIN ?? 'haproxy';
  const made = await Site.open({
    webs: WEBS,
    haproxy,
    server: 'check',
    loopback: '127.113.4',
    rate: 100,
    defaults: HAPROXY_DEFAULTS,
  });
  site = made;
  await Promise.all(WEBS.map((web) => made.startWeb(web)));
  const old = install(made, earlierProgram(PREVIOUS.commit, made.folder));
  for (const host of HOSTS) startAgent(made, host, old);
  for (const host of HOSTS) await made.untilAlive(host, HOSTS.length);
  await listed(made, WEBS);
  await until(
    'the last reload',
    () => {
      const last = made.versions().at(-1);
      return last !== undefined && readFileSync(last.path).equals(readFileSync(made.config));
    },
    MAX_CHANGE_MS,
  );
  await made.startBalancer();
  made.startLoad();
  await until('the first hundred answers', () => made.asked.length >= 100, MAX_CHANGE_MS);
  return made;
}

async function upgrade(at: Site, host: string): Promise<void> {
  await at.rpc(host, (client) => client.call('restart'));
  await at.untilAlive(host, HOSTS.length);
  const before = at.asked.length;
  await until('more requests', () => at.asked.length >= before + MIN_REQUESTS, MAX_CHANGE_MS);
}

describeWithHaproxy(WHAT, () => {
  const withPrevious = it.runIf(hasCommit(PREVIOUS.commit, WHAT));

  withPrevious('loses no request, and no member sees another fail', { timeout: 180_000 }, async () => {
    const at = await started();
    const before = await versions(at);
    const reloadsBefore = at.versions().length;
    install(at, AGENT);
    const phases: Phase[] = [];
    for (const host of HOSTS) phases.push(await phase(host, () => upgrade(at, host)));
    expect(await versions(at)).toEqual(new Set([`reeve ${VERSION}`]));
    expect(before).toEqual(new Set([`reeve ${PREVIOUS.version}`]));

    // A failure that an upgrade had caused would be reported before this later one.
    const reloads = at.versions().length;
    const killedAt = Date.now();
    at.agent('web0')?.kill('SIGKILL');
    const others = HOSTS.filter((host) => host !== 'web0');
    await until(
      'all others report web0',
      () => others.every((host) => at.log(host).includes('EventMemberFailed: web0')),
      MAX_CHANGE_MS,
    );
    expect(losses(at)).toEqual(
      others.map((host) => expect.stringContaining(`${host}: EventMemberFailed: web0 `)),
    );

    await at.untilRequestsEnded();
    const outcomes = phases.map((one) => outcomeOf(at, one));
    console.info(report(outcomes));
    expect(at.asked.filter(({ at: began, trouble }) => began < killedAt && trouble !== undefined)).toEqual(
      [],
    );
    expect(reloads).toBe(reloadsBefore);
    expect(invalidVersions(at, HAPROXY_BIN ?? 'haproxy')).toEqual([]);
  });
});
