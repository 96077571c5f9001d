import { expect, it, vi } from 'vitest';
import type { RunStatus } from '../../../../../src/api/jobs.ts';
import { nextSteps } from '../../../../../src/cli/commands/job/next-steps.ts';
import { repairLines } from '../../../../../src/cli/commands/status/releases.ts';
import type { Host } from '../../host.ts';
import { Stage } from '../../stage.ts';
import { pass, passUntil, startAgents } from '../../trial.ts';
import { type RunOptions, startRun } from '../catch-up/start-run.ts';
import { releaseOf, type WebHost } from '../catch-up/web-host.ts';
import { statusOn } from './advice.ts';
import { JOB } from './monitor.ts';
import { PromiseWorkload } from './workload.ts';

const MAX_WAIT_MS = 300_000;
const UNWATCHED = expect.stringContaining('The canary is not watched');

/** Returns a balancer and three web hosts, on which these releases have been deployed. */
async function site(...releases: string[]) {
  const stage = new Stage(1, { hosts: 4 });
  const workload = new PromiseWorkload(stage);
  const lb = stage.hosts[0] as Host;
  const webs = workload.webs as [WebHost, WebHost, WebHost];
  const expectSoon = async (isDone: () => boolean): Promise<void> =>
    expect([await passUntil(stage, isDone, MAX_WAIT_MS), stage.violation]).toEqual([true, undefined]);
  const settled = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    await expectSoon(() => isSettled);
    return promise;
  };
  const start = (release: string, options: RunOptions = {}): Promise<RunStatus> =>
    settled(startRun(lb, JOB, release, { inspect: true, watchTimeMs: undefined, ...options }));
  const end = async ({ id }: RunStatus): Promise<RunStatus> => {
    await expectSoon(() => workload.unsettled() === undefined);
    return settled(lb.call('job-status', { id, version: 0, waitMs: 0 }));
  };
  const deploy = async (release: string, options?: RunOptions) => end(await start(release, options));
  const breakAll = async (): Promise<void> => {
    for (const web of webs) web.failsAt = 0;
    await pass(stage, 5_000);
  };
  const advice = (): string[] => repairLines(statusOn(lb) as never);
  await startAgents(stage, [() => workload]);
  for (const release of releases) await deploy(release, { watchTimeMs: 0 });
  await pass(stage, 2_000);
  return { stage, workload, lb, webs, expectSoon, settled, start, end, deploy, breakAll, advice };
}

function servedBy({ isInService, installed }: WebHost): string | undefined {
  const plan = installed.get(JOB);
  return isInService ? (plan && releaseOf(plan)) || 'its image' : undefined;
}

const stepsOf = (status: RunStatus): string =>
  nextSteps(status, 'reeve', { 'rpc-addr': '' }).join('\n').replace(/ +/g, ' ');

it('does not watch the repair of an outage, but fails it if a repaired host fails again', async () => {
  const { webs, expectSoon, start, end, breakAll } = await site('v1');
  await breakAll();
  const run = await start('v2');
  await expectSoon(() => servedBy(webs[1]) === 'v2');
  webs[0].failsAt = 0;
  expect(await end(run)).toMatchObject({
    state: 'failed',
    notes: [UNWATCHED],
    counts: { failed: 1, succeeded: 2 },
  });
});

it('does not watch a rollback, but watches the withdrawn release when it is deployed again', async () => {
  const { deploy } = await site('v1', 'v2');
  expect((await deploy('v1')).notes).toEqual([UNWATCHED]);
  const { notes, startedAt, endedAt = '' } = await deploy('v2');
  expect(notes).toEqual([]);
  expect(Date.parse(endedAt) - Date.parse(startedAt)).toBeGreaterThan(30_000);
});

it('advises the rollback after a failed script, and warns on that host until a run succeeds there', async () => {
  const { stage, workload, webs, deploy, advice } = await site('v1');
  const warnings = () => webs[0].agent?.features.catchUp.problems();
  expect(stepsOf(await deploy('missing'))).toMatch(
    /Roll back: reeve job run deploy v1\nOther options:.*maint off/s,
  );
  workload.setMaintenance(webs[0].base, false);
  await pass(stage, 2_000);
  expect([advice(), warnings()?.length]).toEqual([['Roll back: reeve job run deploy v1'], 1]);
  await deploy('v1');
  expect([advice(), warnings()]).toEqual([[], []]);
});

it('advises the rollback after an interrupted run, and raises no warning before', async () => {
  const { stage, lb, webs, expectSoon, start } = await site('v1');
  const warnings = () => webs[0].agent?.features.catchUp.problems();
  const run = await start('v2');
  await expectSoon(() => servedBy(webs[0]) === 'v2');
  await pass(stage, 5_000);
  expect([statusOn(lb)?.verdict, warnings()]).toEqual(['deploying', []]);
  lb.losePower(Number.POSITIVE_INFINITY);
  await expectSoon(() => warnings()?.length === 1);
  expect(statusOn(webs[2].base)).toMatchObject({
    last: { id: run.id, state: 'interrupted' },
    repairs: [{ command: 'reeve job run deploy v1' }],
  });
});

it('advises the rollback if the coordinator of a run has returned without its state', async () => {
  const { stage, lb, webs, expectSoon, start, advice } = await site('v1');
  await start('v2');
  await expectSoon(() => servedBy(webs[0]) === 'v2');
  lb.losePower(1_000);
  lb.machine.disk.replace(new Map());
  await pass(stage, 20_000);
  expect(advice()).toEqual(['Roll back: reeve job run deploy v1']);
  await expectSoon(() => webs[0].agent?.features.catchUp.problems().length === 1);
});

it('keeps naming the last release that worked after a bad release and a failed hotfix', async () => {
  const { lb, deploy, breakAll, advice } = await site('v2', 'bad');
  await breakAll();
  expect(advice()).toEqual(['If the release is the cause: reeve job run deploy v2']);
  expect(stepsOf(await deploy('broken-hotfix', { maxFailures: 2 }))).toContain(
    'Roll back: reeve job run deploy v2',
  );
  expect(advice()).toEqual(['Roll back: reeve job run deploy v2']);
  await deploy('v3');
  expect(statusOn(lb)).toMatchObject({ args: ['v3'], previous_args: ['v2'] });
});

it('fails if a host with the tags but without the job joins during the run', async () => {
  const { workload, webs, expectSoon, start, end } = await site('v1');
  workload.setDeclared(webs[2].base, false);
  webs[2].replace(25_000);
  await expectSoon(() => statusOn(webs[0].base)?.hosts['absent'] !== undefined);
  expect(await end(await start('v2'))).toMatchObject({
    state: 'failed',
    reason: expect.stringContaining(`not declared on ${webs[2].name}`),
  });
});

it('holds a host that joins during the first deploy out of service until it has the release', async () => {
  const { stage, webs, expectSoon, start } = await site();
  webs[2].replace(25_000);
  await pass(stage, 15_000);
  await start('v1');
  await expectSoon(() => webs[2].isInService);
  expect(servedBy(webs[2])).toBe('v1');
});

it('releases a host that has joined during a first deploy that fails', async () => {
  const { stage, webs, expectSoon, start } = await site();
  webs[2].replace(20_000);
  await pass(stage, 15_000);
  await start('broken');
  await expectSoon(() => webs[2].isInService);
  expect(servedBy(webs[2])).toBe('its image');
});

it('succeeds only when a host that has got the job during the run has caught up', async () => {
  const { stage, workload, webs, start, end } = await site('v1');
  workload.setDeclared(webs[2].base, false);
  await pass(stage, 5_000);
  const run = await start('v2');
  workload.setDeclared(webs[2].base, true);
  expect([(await end(run)).state, webs.map(servedBy)]).toEqual(['succeeded', ['v2', 'v2', 'v2']]);
});

it('names the rollback that has replaced a run during its watch, and refuses to resume that run', async () => {
  const { stage, lb, webs, expectSoon, settled, start, end, deploy } = await site('v1');
  const first = await start('v2');
  await expectSoon(() => servedBy(webs[0]) === 'v2');
  await pass(stage, 5_000);
  const rollback = await deploy('v1');
  const replaced = await end(first);
  expect([rollback.state, replaced.replacedBy]).toEqual(['succeeded', rollback.id]);
  expect(stepsOf(replaced)).toBe('To deploy it again, start a new run: reeve job run deploy v2');
  const resume = lb.call('job-resume', { plan: JSON.stringify(first.plan), force: false, overwrite: true });
  await expect(settled(resume)).rejects.toThrow(rollback.id);
});

it("treats a filter that equals the job's tags like no filter if a host lacks the job", async () => {
  const { stage, workload, webs, expectSoon, deploy } = await site('v1');
  workload.setDeclared(webs[2].base, false);
  await pass(stage, 5_000);
  expect(await deploy('v2', { tags: ['role=web'], watchTimeMs: 0 })).toMatchObject({
    state: 'failed',
    isCurrent: true,
  });
  workload.setDeclared(webs[2].base, true);
  await expectSoon(() => servedBy(webs[2]) === 'v2');
});

it('returns a host on which the current run has failed to service, without maint off', async () => {
  const { webs, expectSoon, deploy } = await site('v1');
  const [, web] = webs;
  const install = web.install.bind(web);
  vi.spyOn(web, 'install').mockImplementationOnce((agent, id) => ({
    ...install(agent, id),
    code: 1,
    onEnd: () => undefined,
  }));
  const run = await deploy('v2', { maxFailures: 1, watchTimeMs: 0 });
  expect(run).toMatchObject({ state: 'failed', isCurrent: true });
  expect(stepsOf(run)).not.toContain('maint off');
  await expectSoon(() => web.isInService);
  expect(servedBy(web)).toBe('v2');
});
