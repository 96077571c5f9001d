/** Simulates whole agents that all have a renderer with the guards of the load balancer recipes. */
import { join } from 'node:path';

const WINDOW_MS = 30_000;
const OUTAGE_MS = 2_000;
const MAX_WAIT_MS = 300_000;
const RENDERER = {
  template: '/template',
  target: '/servers',
  guards: { max_removed: '50%', require_quorum: '50%', hold_when_isolated: true },
  wait: { removal: '100ms', addition: '0s' },
};

/** Returns the datagrams above the idle level, and the time to remove a server whose failure coincides with a short outage. */
export async function simulateCrashes(checkout: string, size: number) {
  const from = (path: string) => import(join(checkout, 'test/sim', path));
  const { Stage } = await from('agents/stage.ts');
  const { isFormed, pass, passUntil } = await from('agents/trial.ts');
  const { runUntil } = await from('platform/run.ts');
  const stage = new Stage(1, { hosts: size });
  const { hosts, world } = stage;
  const [seed, balancer, first, second, changed] = hosts;
  for (const host of hosts) {
    Object.assign(host.config, { services: { web: { port: 80 } }, renderers: { servers: RENDERER } });
    host.anchors = [seed];
    host.start();
    await pass(stage, 20);
  }
  if (!(await passUntil(stage, () => isFormed(stage), MAX_WAIT_MS)))
    throw new Error('The cluster did not form');
  await pass(stage, 2 * WINDOW_MS);

  function sent(): number {
    let sum = 0;
    for (const { machine } of hosts) sum += world.traffic(machine.address).datagramsOut;
    return sum;
  }
  async function datagrams(act?: () => unknown): Promise<number> {
    const before = sent();
    act?.();
    await pass(stage, WINDOW_MS);
    return sent() - before;
  }
  const idle = await datagrams();
  const crash = (await datagrams(() => first.crash(Number.POSITIVE_INFINITY))) - idle;
  const maintenance = { service: 'web', on: true, reason: '', by: '', forMs: 0 };
  const nextChange = (await datagrams(() => changed.call('service-maint', maintenance))) - idle;

  second.crash(Number.POSITIVE_INFINITY);
  const { directory } = balancer.agent.running.cluster;
  await runUntil(world, () => directory.member(second.name).status === 'failed', MAX_WAIT_MS);
  const failedAt = world.now;
  world.partition((...ends: { ip: string }[]) => ends.some(({ ip }) => ip === balancer.machine.address.ip));
  world.after(OUTAGE_MS, () => world.heal());
  await passUntil(
    stage,
    () => !balancer.files.get(RENDERER.target).includes(`\n${second.name} `),
    MAX_WAIT_MS,
  );
  return { crash, nextChange, removalSeconds: (world.now - failedAt) / 1_000 };
}
