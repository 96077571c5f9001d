import { expect, it } from 'vitest';
import type { RunStatus } from '../../../../../src/api/jobs.ts';
import { askUsage } from '../../../../../src/features/why/usage.ts';
import type { Agent } from '../../agent.ts';
import type { Host } from '../../host.ts';
import { pass as passOn } from '../../trial.ts';
import type { WebHost } from '../catch-up/web-host.ts';
import { statusOn } from '../promise/advice.ts';
import { JOB } from '../promise/monitor.ts';
import { releaseOn } from './load-balancer.ts';
import { servingSite } from './site.ts';

const featuresOf = (host: Host): Agent['features'] => (host.agent as Agent).features;
const reasonsOf = ({ reason, targets }: RunStatus): string =>
  [reason, ...targets.map((each) => each.reason)].join('\n');

/** Changes what a host runs, as a restart by hand does. */
function replaceRelease({ installed }: WebHost, release: string): void {
  const plan = installed.get(JOB)!;
  installed.set(JOB, { ...plan, request: { ...plan.request, args: [release] } });
}

async function problemsOn(lb: Host): Promise<string[]> {
  await passOn(lb.stage, 6_000);
  void featuresOf(lb).drain.refreshProblems();
  await passOn(lb.stage, 500);
  return featuresOf(lb)
    .drain.problems()
    .map(({ text }) => text);
}

async function releaseStatus(lb: Host): Promise<ReturnType<typeof statusOn>> {
  for (const host of lb.stage.hosts) void featuresOf(host).releases.refreshProblems();
  await passOn(lb.stage, 1_000);
  return statusOn(lb);
}

it.each([
  ['haproxy', 'local'],
  ['nginx', 'local'],
  ['nginx', 'rude'],
] as const)(
  'behind %s, a %s release gets no request, even on a host that is still drained',
  async (kind, bad) => {
    const { deploy, releases, monitor } = await servingSite([kind], 2);
    for (const release of [`${bad}-1`, `${bad}-2`]) {
      expect(reasonsOf(await deploy(release))).toMatch(/'app' on n1 cannot use this host.*"probe": "off"/);
      expect(releases()).toEqual([`(${release})`, 'image']);
    }
    expect((await deploy('good')).state).toBe('succeeded');
    expect([releases(), monitor.failedRequests]).toEqual([['good', 'good'], 0]);
  },
);

it("drains a host again whose release fails only HAProxy's check, long before the drain's timeout", async () => {
  const { deploy, releases } = await servingSite(['haproxy'], 3);
  const run = await deploy('unready', { drainTimeoutMs: 300_000 });
  expect(reasonsOf(run)).toContain("HAProxy's check fails");
  expect(run.targets[0]?.durationMs).toBeLessThan(45_000);
  expect(releases()).toEqual(['(unready)', 'image', 'image']);
  expect((await deploy('good')).state).toBe('succeeded');
});

it("waits for a release that warms up, and does not report it in 'health'", async () => {
  const {
    lb,
    proxies: [proxy],
    webs,
    start,
    passUntilTrue,
    end,
  } = await servingSite(['haproxy'], 2);
  const run = await start('good');
  await passUntilTrue(() => releaseOn(webs[0]) === 'good');
  proxy.standbys.add(webs[0]);
  await passUntilTrue(() => proxy.listed.includes(webs[0]));
  expect(await problemsOn(lb)).toEqual([]);
  proxy.standbys.clear();
  expect((await end(run)).state).toBe('succeeded');
});

it.each([
  ['disabled', 'n3: it is disabled'],
  ['unreachable', 'n3: silent'],
] as const)('does not drain a host whose only peer is %s, until that ends', async (how, reason) => {
  const {
    proxies: [proxy],
    webs,
    deploy,
    releases,
  } = await servingSite(['nginx'], 2);
  proxy[how].add(webs[1]);
  expect(reasonsOf(await deploy('good-1'))).toContain(
    `draining n2 would leave upstream 'app' on n1 with 0 usable servers (${reason}`,
  );
  expect(releases()).toEqual(['image', 'good-1']);
  proxy[how].clear();
  expect((await deploy('good-2')).state).toBe('succeeded');
});

it.each(['haproxy', 'nginx'] as const)('behind %s, a backup is a spare', async (kind) => {
  const {
    proxies: [proxy],
    webs,
    deploy,
  } = await servingSite([kind], 2);
  proxy.backups.add(webs[1]);
  expect((await deploy('good')).state).toBe('succeeded');
});

it('deploys the only member of a pool', async () => {
  const { deploy, monitor } = await servingSite(['nginx'], 1);
  const run = deploy('good');
  monitor.disturbed();
  expect((await run).state).toBe('succeeded');
});

it('deploys to the standbys and the active node of a check that selects one server', async () => {
  const {
    lb,
    proxies: [proxy],
    webs,
    start,
    passUntilTrue,
    end,
    pass,
    monitor,
  } = await servingSite(['haproxy'], 3);
  proxy.standbys.add(webs[1]).add(webs[2]);
  expect(await problemsOn(lb)).toEqual([]);
  const run = await start('good');
  await passUntilTrue(() => !webs[0].isInService);
  monitor.disturbed();
  proxy.standbys.add(webs[0]).delete(webs[1]);
  await passUntilTrue(() => !webs[1].isInService);
  monitor.disturbed();
  proxy.standbys.add(webs[1]).delete(webs[0]);
  expect((await end(run)).state).toBe('succeeded');
  await pass(2_000);
  expect(await problemsOn(lb)).toEqual([]);
});

it('takes a rejected server for no spare if the check has accepted all servers before', async () => {
  const {
    lb,
    proxies: [proxy],
    webs,
    deploy,
    releases,
  } = await servingSite(['haproxy'], 2);
  await deploy('good-1');
  proxy.standbys.add(webs[1]);
  expect(await problemsOn(lb)).toEqual(["backend 'app' cannot use n3 (HAProxy's check fails)"]);
  expect((await deploy('good-2')).state).toBe('failed');
  expect(releases()[0]).toBe('good-1');
});

it('succeeds with a note if only one of two balancers cannot reach a host', async () => {
  const { proxies, webs, deploy } = await servingSite(['haproxy', 'nginx'], 3);
  proxies[1].unreachable.add(webs[0]);
  const { state, notes } = await deploy('good');
  expect([state, notes]).toEqual([
    'succeeded',
    [expect.stringMatching(/Not confirmed as serving: n3\. .* on n2/)],
  ]);
});

it('makes a release current, but fails, if a host was unreachable before and after', async () => {
  const {
    lb,
    proxies: [proxy],
    webs,
    deploy,
    releases,
    pass,
  } = await servingSite(['nginx'], 3);
  proxy.unreachable.add(webs[0]);
  const run = await deploy('good');
  expect([run.state, releases()]).toEqual(['failed', ['good', 'good', 'good']]);
  await pass(3_000);
  expect(await releaseStatus(lb)).toMatchObject({ run: run.id, hosts: { failing: ['n2'] } });
});

it('names a static line in the run and in the status, without failing', async () => {
  const {
    lb,
    proxies: [proxy],
    deploy,
    pass,
  } = await servingSite(['nginx'], 2);
  proxy.staticLines.push('10.9.9.9:80', '10.9.9.8:80 backup');
  const notes = [expect.stringContaining("Upstream 'app' on n1 also sends requests to 10.9.9.9:80, which")];
  expect(await deploy('good')).toMatchObject({ state: 'succeeded', notes });
  await pass(3_000);
  expect(await releaseStatus(lb)).toMatchObject({ verdict: 'ok', notes });
  expect(await problemsOn(lb)).toEqual([]);
});

it("reports a fault of all servers after the balancer's agent has crashed, and never advises that release", async () => {
  const { lb, webs, deploy, pass, finish } = await servingSite(['nginx'], 2);
  await deploy('good-1');
  await deploy('good-2');
  for (const web of webs) replaceRelease(web, 'rude');
  lb.crash(1_000);
  await pass(20_000);
  expect(await problemsOn(lb)).toEqual(["upstream 'app' cannot use n2 and n3 (error)"]);
  expect(featuresOf(lb).drain.problems()).toMatchObject([
    { servers: ['n2', 'n3'], next: "check its port; see 'reeve why n2'" },
  ]);
  expect(await finish(askUsage(featuresOf(lb).host, 'n2'))).toEqual({
    sentences: ["Upstream 'app' on n1 cannot use n2 (error)."],
    isUnusable: true,
  });
  expect((await deploy('good-3')).state).toBe('succeeded');
  await pass(3_000);
  expect([(await releaseStatus(lb))?.previous_args, await problemsOn(lb)]).toEqual([['good-1'], []]);
});

it('fails a release that no balancer can reach on a host that is inactive everywhere', async () => {
  const {
    proxies: [proxy],
    webs,
    deploy,
  } = await servingSite(['nginx'], 2);
  await deploy('good');
  proxy.disabled.add(webs[1]);
  replaceRelease(webs[1], 'local-0');
  expect(reasonsOf(await deploy('local-1', { nodes: ['n3'] }))).toContain('cannot use this host');
});

it.each([
  ['stalls', (host: Host) => host.stall(9_000)],
  ['crashes', (host: Host) => host.crash(9_000)],
])("keeps a bad release out while the balancer's agent %s", async (_, disturb) => {
  const { proxies, webs, start, passUntilTrue, end, releases, monitor } = await servingSite(
    ['haproxy', 'nginx'],
    2,
  );
  proxies[0].unreachable.add(webs[0]);
  const run = await start('rude');
  await passUntilTrue(() => webs[0].started.size > 0);
  disturb(proxies[1].host);
  await end(run);
  expect([releases(), monitor.failedRequests]).toEqual([['(rude)', 'image'], 0]);
});

it('returns a host with a note if a balancer stays silent, and drains no other host meanwhile', async () => {
  const { proxies, webs, start, passUntilTrue, end, releases } = await servingSite(['haproxy', 'nginx'], 2);
  const run = await start('good');
  await passUntilTrue(() => webs[0].started.size > 0);
  proxies[1].host.crash(600_000);
  const reasons = reasonsOf(await end(run));
  expect(reasons).toMatch(/n4 may be the last usable server, and no report of its servers came from n2/);
  expect(releases()).toEqual(['good', 'image']);
});

it('remembers the pools of a host whose agent crashes while its checks are awaited', async () => {
  const { webs, start, passUntilTrue, end, releases, pass } = await servingSite(['nginx'], 2);
  const run = await start('local');
  await passUntilTrue(() => releaseOn(webs[0]) === 'local');
  await pass(1_000);
  webs[0].base.crash(1_000);
  await end(run);
  expect(releases()).toEqual(['(local)', 'image']);
});
