import type { Host } from '../../sim/agents/host.ts';
import { Balancer } from '../../sim/agents/jobs/balancer.ts';
import { startRun } from '../../sim/agents/jobs/catch-up/start-run.ts';
import { CHECK, INSTALL, jobSystemOf, SERVICE, WebHost } from '../../sim/agents/jobs/catch-up/web-host.ts';
import { Stage } from '../../sim/agents/stage.ts';
import { pass, passUntil } from '../../sim/agents/trial.ts';
import { runToEnd } from '../../sim/platform/run.ts';
import { ownCpuMs } from './cpu.ts';
import { GrowthTable } from './table.ts';

/** New hosts start at the same moment and repeat the last deploy, in the simulator. */

const COUNTS = [25, 100];
const JOB = 'deploy';
/** The hosts that take part in the deploy itself. */
const FIRST_WEBS = 2;
const SETTLE_MS = 2_000;
const MAX_WAIT_MS = 600_000;

function setUp(stage: Stage): WebHost[] {
  const [first, ...others] = stage.hosts as [Host, ...Host[]];
  const balancer = new Balancer(first);
  const webs = new Map(others.map((host) => [host, new WebHost(host, [JOB])]));
  for (const host of stage.hosts) host.anchors = [first];
  stage.scripts.set(CHECK, () => ({ tookMs: 1 }));
  stage.scripts.set(INSTALL, ({ agent, args: [id = ''] }) =>
    (webs.get(agent.host) as WebHost).install(agent, id),
  );
  stage.workloads.push({
    hostFeatures: (agent) => ({ jobSystem: jobSystemOf(agent) }),
    onStart(agent) {
      const renderers = agent.host === first ? [balancer.rendererOf(agent)] : [];
      agent.features.runner.balancers = () => renderers;
    },
  });
  return [...webs.values()];
}

async function measure(count: number, table: GrowthTable): Promise<void> {
  const stage = new Stage(1, { hosts: 1 + FIRST_WEBS + count });
  const { world } = stage;
  const simulateUntil = async (what: string, isDone: () => boolean): Promise<void> => {
    if (!(await passUntil(stage, isDone, MAX_WAIT_MS)))
      throw new Error(`Gave up waiting for ${what}: ${stage.violation?.text ?? 'the time is over'}`);
  };
  const isCurrent = (web: WebHost): boolean => web.isInService && web.installed.has(JOB);
  const streams = (): number =>
    stage.hosts.reduce((sum, { machine }) => sum + world.traffic(machine.address).streamsOpened, 0);
  const webs = setUp(stage);
  const firstWebs = webs.slice(0, FIRST_WEBS);
  const balancer = stage.host('n1');
  for (const host of [balancer, ...firstWebs.map(({ base }) => base)]) host.start();
  const serving = () => balancer.agent?.running && balancer.agent.features.host.services.instances(SERVICE);
  await simulateUntil(
    'the first hosts',
    () => serving()?.filter(({ healthy }) => healthy).length === FIRST_WEBS,
  );
  await runToEnd(world, startRun(balancer, JOB, 'v1'), MAX_WAIT_MS);
  // A host that starts before the deploy has ended finds no current run, and enters service.
  const runs = () => balancer.agent?.features.coordinator.runs() ?? [];
  await simulateUntil('the deploy', () => runs().some(({ state }) => state === 'succeeded'));
  await pass(stage, SETTLE_MS);

  const before = { at: world.now, streams: streams(), cpuMs: ownCpuMs() };
  for (const { base } of webs.slice(FIRST_WEBS)) base.start();
  await simulateUntil(`${count} hosts to catch up`, () => webs.every(isCurrent));
  table.add('Until all hosts serve the release (s)', (world.now - before.at) / 1_000);
  table.add('TCP connections per host', (streams() - before.streams) / count);
  table.add("The simulator's CPU time per host (ms)", (ownCpuMs() - before.cpuMs) / count);
}

export async function measureCatchUp(): Promise<void> {
  const table = new GrowthTable('By hosts that catch up', COUNTS);
  for (const count of COUNTS) await measure(count, table);
  table.print();
}
