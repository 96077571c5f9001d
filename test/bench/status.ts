import type { ClusterStatus } from '../../src/cli/commands/status/collect.ts';
import { reeveCli } from '../support/agents.ts';
import { ENV, formCluster, median, sleep, stopAll } from './fleet.ts';
import { print } from './isolated.ts';

/** `npm run bench -- status [AGENTS]`: the time of the whole command, with nothing in the agent's cache. */

const BLOCK = '127.53.1';
const TRIALS = 5;
/** Longer than the agent caches an answer. */
const PAUSE_MS = 3_500;

const size = Number(process.argv[2] ?? 24);
if (!Number.isInteger(size) || size < 2 || size > 250)
  throw new Error('The number of agents must be from 2 to 250.');

async function measure(what: string): Promise<number> {
  const from = performance.now();
  const words = ['status', '-json', `-rpc-addr=${BLOCK}.1:7373`];
  const { code, stdout, stderr } = await reeveCli(words, { env: ENV });
  if (code !== 0) throw new Error(stdout + stderr);
  const ms = Math.round(performance.now() - from);
  const { members, silent, not_asked } = JSON.parse(stdout) as ClusterStatus;
  print(
    `${what}: ${ms} ms (${members.alive} alive, ${silent?.length} silent, ${not_asked?.length} not asked)`,
  );
  return ms;
}

try {
  const agents = await formCluster(BLOCK, size, () => 'reeve');
  const times: number[] = [];
  for (let trial = 1; trial <= TRIALS; trial += 1) {
    await sleep(PAUSE_MS);
    times.push(await measure(`trial ${trial}`));
  }
  await sleep(PAUSE_MS);
  agents.at(-1)?.process.kill('SIGSTOP');
  const added = (await measure('one agent frozen')) - median(times);
  print(`${size} agents: median ${median(times)} ms; a silent member adds ${added} ms`);
} finally {
  await stopAll();
}
