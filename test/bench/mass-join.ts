import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { removeFolder } from '../support/remove-folder.ts';
import { type Agent, median, sleep, startAgent, stopAll, usage } from './fleet.ts';
import { measureOperations, proportionalMiB } from './fleet-operations.ts';
import { installed, print } from './isolated.ts';

/**
 * Starts a fleet one agent after another, and measures false failures and CPU time until every agent lists all members.
 * It reads the agents' logs, because polling their RPC ports would add to the load.
 *
 * Run: npm run bench -- mass-join [--size 150] [--gap 300] [--only reeve|serf] [--services] [--limit SECONDS]
 * With --services, the benchmark then also measures the everyday operations of the reeve fleet.
 */

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '150' },
    gap: { type: 'string', default: '300' },
    only: { type: 'string' },
    services: { type: 'boolean', default: false },
    limit: { type: 'string', default: '240' },
  },
});
const SIZE = Number(values.size);
/** The cluster has settled when every view has been complete for this long, without a suspicion. */
const CALM_MS = 10_000;

interface Result {
  readonly cpuSeconds: number;
  readonly failures: number;
}

const address = (n: number): string => `127.91.${n >> 7}.${(n & 127) + 1}`;

const folder = mkdtempSync(join(tmpdir(), 'reeve-mass-join-'));

/** Gives each agent a job, a state directory and two services: a shared service and one of ten others. */
function servicesOf(n: number): string[] {
  const path = join(folder, `${n}.json`);
  const services = { metrics: { port: 9100 }, [`app${n % 10}`]: { port: 8080 } };
  writeFileSync(path, JSON.stringify({ services, jobs: { nothing: { run: 'true', signers: 'none' } } }));
  return [`-config-file=${path}`, `-state-dir=${join(folder, `state${n}`)}`];
}

async function measure(kind: Agent['kind']): Promise<Result> {
  const from = performance.now();
  const agents: Agent[] = [];
  const views: Set<string>[] = [];
  let failures = 0;
  let suspicions = 0;
  let changedAt = from;
  const follow = (agent: Agent, view: Set<string>): void => {
    let rest = '';
    agent.process.stdout?.on('data', (chunk: Buffer) => {
      const text = rest + chunk.toString();
      const end = text.lastIndexOf('\n') + 1;
      rest = text.slice(end);
      for (const [, what, name = ''] of text
        .slice(0, end)
        .matchAll(/(MemberJoin:|MemberFailed:|Suspect) (\S+)/g)) {
        changedAt = performance.now();
        if (what === 'MemberJoin:') view.add(name);
        else if (what === 'Suspect') suspicions += 1;
        else failures += Number(view.delete(name));
      }
    });
  };
  for (let n = 0; n < SIZE; n += 1) {
    await sleep(Math.max(0, from + n * Number(values.gap) - performance.now()));
    const seed = n === 0 ? [] : [`-retry-join=${address(0)}`, '-retry-interval=1s'];
    const services = kind === 'reeve' && values.services ? servicesOf(n) : [];
    const agent = startAgent(kind, `n${n}`, address(n), [...seed, ...services]);
    agents.push(agent);
    views.push(new Set());
    follow(agent, views[n] as Set<string>);
  }
  const cpuNow = (): number => agents.reduce((sum, { pid }) => sum + usage(pid).cpuSeconds, 0);
  const isWhole = (): boolean => views.every((view) => view.size === SIZE);
  const isOver = (): boolean => performance.now() - from > Number(values.limit) * 1000;
  let [cpuSeconds, measuredAt] = [0, 0];
  while (!(isWhole() && performance.now() - changedAt > CALM_MS) && !isOver()) {
    await sleep(500);
    if (measuredAt <= changedAt) [cpuSeconds, measuredAt] = [cpuNow(), performance.now()];
  }
  const state = isOver() ? 'NOT SETTLED' : `complete after ${((changedAt - from) / 1000).toFixed(0)} s`;
  const memory = median(agents.map(({ pid }) => usage(pid).residentMiB)).toFixed(0);
  print(
    `${kind}: ${SIZE} agents ${state}; ${failures} false failures, ${suspicions} failed probes, ` +
      `${cpuSeconds.toFixed(0)} s of CPU time, ${memory} MiB per agent (PSS: ${median(agents.map(proportionalMiB)).toFixed(0)} MiB)`,
  );
  const result = { cpuSeconds, failures };
  if (kind === 'reeve' && values.services && !isOver()) await measureOperations(agents);
  await stopAll();
  return result;
}

try {
  const serf = values.only !== 'reeve' && installed('serf') !== undefined ? await measure('serf') : undefined;
  const reeve = values.only === 'serf' ? undefined : await measure('reeve');
  if (serf && reeve) print(`CPU time: ${(reeve.cpuSeconds / serf.cpuSeconds).toFixed(2)} × Serf`);
  if (reeve !== undefined && reeve.failures > 0) process.exitCode = 1;
} finally {
  await stopAll();
  removeFolder(folder);
}
