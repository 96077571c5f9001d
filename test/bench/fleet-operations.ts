import { readFileSync } from 'node:fs';
import { reeveCli } from '../support/agents.ts';
import { until } from '../support/until.ts';
import { type Agent, connect, median, sleep, usage } from './fleet.ts';
import { print } from './isolated.ts';

/** Measures the everyday operations of a settled fleet whose agents declare the job `nothing`. */

const TRIALS = 3;
const IDLE_SECONDS = 20;
const PAUSE_MS = 4_000;
const MAX_WAIT_MS = 60_000;

/** Runs `act`, and returns the time until every agent has logged `text`. */
async function untilLogged(agents: readonly Agent[], text: string, act: () => unknown): Promise<number> {
  for (const agent of agents) agent.output = '';
  const from = performance.now();
  await act();
  const isLogged = () => agents.every(({ output }) => output.includes(text));
  await until(`'${text}' in every log`, isLogged, { limitMs: MAX_WAIT_MS, pollMs: 5 });
  return performance.now() - from;
}

async function report(what: string, trial: (n: number) => Promise<number>): Promise<void> {
  const times: number[] = [];
  for (let n = 0; n < TRIALS; n += 1) {
    times.push(Math.round(await trial(n)));
    await sleep(PAUSE_MS);
  }
  print(`${what}: median ${median(times)} ms (${times.join(', ')})`);
}

/** The agent's private memory plus its share of the pages that it has in common with the other agents. */
export function proportionalMiB({ pid }: Agent): number {
  return Number(/^Pss: +(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) / 1_024;
}

export async function measureOperations(agents: readonly Agent[]): Promise<void> {
  const [first] = agents;
  const cpuSeconds = (): number => agents.reduce((sum, { pid }) => sum + usage(pid).cpuSeconds, 0);
  const before = cpuSeconds();
  await sleep(IDLE_SECONDS * 1_000);
  const share = (cpuSeconds() - before) / IDLE_SECONDS / agents.length;
  const resident = median(agents.map(({ pid }) => usage(pid).residentMiB)).toFixed(0);
  const proportional = median(agents.map(proportionalMiB)).toFixed(0);
  print(
    `idle agent: ${(100 * share).toFixed(2)} % of a core, ${resident} MiB resident, ${proportional} MiB proportional`,
  );

  await using client = await connect(first);
  await report('plain event until the last agent', (n) =>
    untilLogged(agents, `user-event: e${n}`, () => client.event(`e${n}`)),
  );
  await report('job on all hosts', async () => {
    const from = performance.now();
    const { code, stdout, stderr } = await reeveCli(['job', 'run', `-rpc-addr=${first.ip}:7373`, 'nothing'], {
      timeoutMs: MAX_WAIT_MS,
    });
    if (code !== 0 || !stdout.includes(`${agents.length} succeeded`)) throw new Error(stdout + stderr);
    return performance.now() - from;
  });
  const survivors = [...agents];
  await report('kill -9 until the last agent reports it', () => {
    const victim = survivors.pop() as Agent;
    return untilLogged(survivors, `EventMemberFailed: ${victim.name} `, () => victim.process.kill('SIGKILL'));
  });
}
