import { expect, it, vi } from 'vitest';
import { currentRun } from '../../../../../src/api/current-run.ts';
import { MAINT_TAG } from '../../../../../src/api/service.ts';
import type { Agent } from '../../agent.ts';
import type { Host } from '../../host.ts';
import { Stage } from '../../stage.ts';
import { pass, passUntil, startAgents } from '../../trial.ts';
import { releaseOf, type WebHost } from './web-host.ts';
import { CatchUpWorkload } from './workload.ts';

const MAX_WAIT_MS = 120_000;

const featuresOf = ({ agent }: Host) => (agent as Agent).features;
const currentOn = (host: Host) => currentRun(featuresOf(host).clusterSettings.values, 'deploy')?.args[0];

function servedBy({ isInService, installed }: WebHost): string | undefined {
  const plan = installed.get('deploy');
  return isInService ? (plan && releaseOf(plan)) || 'nothing' : undefined;
}

/** Returns a balancer and two web hosts that serve `v1`. */
async function deployed() {
  const stage = new Stage(1, { hosts: 3 });
  const workload = new CatchUpWorkload(stage);
  const lb = stage.hosts[0] as Host;
  const expectSoon = async (isDone: () => boolean): Promise<void> => {
    const isReached = await passUntil(stage, isDone, MAX_WAIT_MS);
    expect([stage.violation, isReached]).toEqual([undefined, true]);
  };
  await startAgents(stage, [() => workload]);
  void workload.start(lb, 'deploy', 'v1');
  await expectSoon(() => currentOn(lb) === 'v1');
  await pass(stage, 5_000);
  return { stage, workload, lb, expectSoon };
}

/** Replaces a web host with one whose agent runs, and knows no address of the cluster. */
async function withLoneHost(config: object = {}) {
  const scene = await deployed();
  const web = scene.workload.webs[1] as WebHost;
  const { stage, workload, lb, expectSoon } = scene;
  // The monitor would expect a host that boots to know the cluster.
  stage.workloads[0] = { hostFeatures: workload.hostFeatures };
  for (const host of stage.hosts) {
    host.anchors = [];
    host.restart();
  }
  await pass(stage, 5_000);
  web.base.leave();
  await pass(stage, 30_000);
  web.replace(0);
  Object.assign(web.base.config, config);
  web.base.start();
  await expectSoon(() => web.base.isAwake);
  const join = (address: string) => (web.agent as Agent).running?.join([address], false).catch(() => 0);
  return { ...scene, web, join, address: lb.machine.address.ip };
}

it('holds a host whose agent already runs from its join until it has the release', async () => {
  const { lb, web, join, address, expectSoon } = await withLoneHost();
  await expectSoon(() => servedBy(web) === 'nothing');
  const { cluster, services } = featuresOf(lb).host;
  const isListed = (): boolean => {
    const member = cluster.directory.member(web.name);
    return member?.status === 'alive' && !member.tags.has(MAINT_TAG);
  };
  const listedWith = new Set<string | undefined>();
  services.onChange(() => isListed() && listedWith.add(servedBy(web)));
  void join(address);
  await expectSoon(() => listedWith.has('v1'));
  expect([...listedWith]).toEqual(['v1']);
});

it('returns a lone host to service when its join has failed', async () => {
  const { web, join, expectSoon } = await withLoneHost();
  await expectSoon(() => web.isInService);
  void join('10.0.9.9');
  expect(web.isInService).toBe(false);
  await expectSoon(() => web.isInService);
});

it('holds a host with discover only briefly if it finds no cluster', async () => {
  const { stage, web } = await withLoneHost({ discover: 'web' });
  await pass(stage, 2_000);
  expect(web.isInService).toBe(false);
  await pass(stage, 2_000);
  expect(web.isInService).toBe(true);
});

it.each(['crash', 'stop'] as const)('saves the current run after a %s of its coordinator', async (ending) => {
  const { stage, workload, lb, expectSoon } = await deployed();
  const write = vi.spyOn(featuresOf(lb).clusterSettings.operations, 'setting-set');
  write.mockReturnValue(new Promise(() => undefined));
  void workload.start(lb, 'deploy', 'v2');
  await expectSoon(() => write.mock.calls.length > 0);
  await pass(stage, 1_000);
  lb[ending](1_000);
  await expectSoon(() => lb.agent === undefined);
  await expectSoon(() => lb.isAwake && currentOn(lb) === 'v2');
});

it('keeps the last server in service while it is behind, and updates it when another is back', async () => {
  const { stage, workload, lb, expectSoon } = await deployed();
  workload.commands['make a host that is behind the last server']?.(lb, 0);
  await pass(stage, 110_000);
  expect([stage.violation, workload.webs.flatMap((web) => servedBy(web) ?? [])]).toEqual([undefined, ['v1']]);
  expect(workload.webs.flatMap(({ agent }) => agent?.features.catchUp.problems() ?? [])).toHaveLength(1);
  await expectSoon(() =>
    workload.webs.every((web) => web.isInService && !web.agent?.features.catchUp.problems()[0]),
  );
});

it.each([true, false])(
  "never deploys a joining host's trial to a cluster that has a current run: %s",
  async (hasRun) => {
    const { stage, workload, lb, web, join, address, expectSoon } = await withLoneHost();
    const { clusterSettings } = featuresOf(lb);
    const [key] = clusterSettings.values.keys();
    if (!hasRun) void lb.call('setting-delete', { key, by: 'root', timeoutMs: 0 });
    await expectSoon(() => web.isInService);
    void workload.start(web.base, 'deploy', 'trial');
    await expectSoon(() => currentOn(web.base) === 'trial');
    void join(address);
    await pass(stage, 60_000);
    expect(workload.webs.map(servedBy)).toEqual(['v1', hasRun ? 'v1' : 'trial']);
    expect([lb, web.base].map(currentOn)).toEqual(Array(2).fill(hasRun ? 'v1' : undefined));
  },
);
