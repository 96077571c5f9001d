import type { Agent } from '../../sim/agents/agent.ts';
import { sendAndWait } from '../../sim/agents/events/results.ts';
import { Stage } from '../../sim/agents/stage.ts';
import { isFormed, pass, passUntil } from '../../sim/agents/trial.ts';
import { runToEnd } from '../../sim/platform/run.ts';
import { print } from '../isolated.ts';

/**
 * The time and traffic of `event -wait` with the shipped agent in virtual time. Fails if a result is missing, or if the
 * sender's traffic grows faster than the cluster. Run: npm run bench -- event-scale [SIZE…]
 */

const SIZES = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [50, 100, 200, 400];
const HANDLER_MS = 5;
const SETTLE_MS = 10_000;
const MAX_WAIT_MS = 300_000;
/** The limit on the traffic per member, relative to that of the first size. */
const MAX_GROWTH = 1.5;

async function formCluster(size: number): Promise<Stage> {
  const stage = new Stage(1, { hosts: size });
  stage.scripts.set('noop', () => ({ tookMs: HANDLER_MS }));
  for (const host of stage.hosts) {
    host.config['handlers'] = { noop: { command: ['noop'], events: ['user:noop'] } };
    host.anchors = stage.hosts.slice(0, 1);
    host.start();
    await pass(stage, host === stage.hosts[0] ? 1_000 : 10);
  }
  if (!(await passUntil(stage, () => isFormed(stage), MAX_WAIT_MS)))
    throw new Error(`${size} members did not form a cluster: ${stage.violation?.text}`);
  await pass(stage, SETTLE_MS);
  return stage;
}

print(
  "| Members | Succeeded | Time (ms) | Sender's connections | Sender's TCP data (kB) | Per member (bytes) |",
);
print('|---:|---:|---:|---:|---:|---:|');
let firstBytes: number | undefined;
for (const size of SIZES) {
  const stage = await formCluster(size);
  const { world } = stage;
  const { agent, machine } = stage.host('n2');
  const [began, before] = [world.now, { ...world.traffic(machine.address) }];
  const { members } = await runToEnd(
    world,
    sendAndWait(agent as Agent, 'noop', 'v1', MAX_WAIT_MS),
    2 * MAX_WAIT_MS,
  );
  const grown = (key: keyof typeof before): number => world.traffic(machine.address)[key] - before[key];
  const bytes = grown('streamBytesIn') + grown('streamBytesOut');
  const succeeded = members.filter(({ result }) => result === 'succeeded').length;
  const cells = [size, succeeded, world.now - began, grown('streamsOpened'), bytes / 1_000, bytes / size];
  print(`| ${cells.map(Math.round).join(' | ')} |`);
  firstBytes ??= bytes / size;
  if (succeeded < size) throw new Error('Some results are missing.');
  if (bytes / size > MAX_GROWTH * firstBytes) throw new Error('The traffic grows faster than the cluster.');
}
