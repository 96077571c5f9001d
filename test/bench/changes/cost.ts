import { readFileSync } from 'node:fs';
import { readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { type Crowd, crowdName } from '../fake-members.ts';
import { median, sleep, treeCpuSeconds, usage } from '../fleet.ts';
import { installed, print } from '../isolated.ts';
import { type Host, isolated, OWN_BUILD, withHosts } from './hosts.ts';

const USAGE = `npm run bench -- change-cost --sizes 40,400,2000   the numbers of fake members
                             --rounds 10           the changes of each kind
                             --baseline FILE       another build's executable or dist/bin/agent.js`;

/** Each change is followed by this time, which covers coalescing and the renderer's wait. */
const WINDOW_MS = 4_000;

const { values } = readArguments(USAGE, {
  sizes: { type: 'string', default: '40,400,2000' },
  rounds: { type: 'string', default: '10' },
  baseline: { type: 'string' },
});
const rounds = wholeNumber(USAGE, 'rounds', values.rounds, 1);

/** Both figures include the child processes that have exited. */
function spent({ pid }: Host): { cpuMs: number; kiB: number } {
  const bytes = /^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1];
  return { cpuMs: 1_000 * treeCpuSeconds(pid), kiB: Number(bytes) / 1024 };
}

async function measure(size: number, hosts: readonly Host[], crowd: Crowd): Promise<void> {
  const report = async (
    what: string,
    count: number,
    ms: number,
    change: (ip: string, round: number) => void,
  ) => {
    const rows = hosts.map((host) => ({ host, before: spent(host), memory: [] as number[] }));
    for (let round = 1; round <= count; round += 1) {
      for (const { ip } of hosts) change(ip, round);
      await sleep(ms);
      for (const { host, memory } of rows) memory.push(usage(host.pid).residentMiB);
    }
    for (const { host, before, memory } of rows) {
      const { cpuMs, kiB } = spent(host);
      const cells = [(cpuMs - before.cpuMs) / count, (kiB - before.kiB) / count, median(memory)];
      print(`| ${size} | ${what} | ${host.name} | ${cells.map(Math.round).join(' | ')} |`);
    }
  };
  // The agents gossip about the first members for a time that grows with their number.
  await sleep(10_000 + 50 * size);
  await report('Idle minute', 1, 60_000, () => undefined);
  await report('Join', rounds, WINDOW_MS, (ip, round) => crowd.setLoad(ip, size + round, 0));
  for (const host of hosts)
    if (!host.read('hosts').includes(crowdName(size + rounds)))
      throw new Error(`${host.name} has not listed the last join in time`);
  await report('Tag change', rounds, WINDOW_MS, (ip, round) => crowd.setLoad(ip, 0, round));
  await report('Failure', rounds, WINDOW_MS, (ip, round) => crowd.fail(ip, size + round));
}

await isolated(import.meta.url, async () => {
  const programs = { reeve: OWN_BUILD, baseline: values.baseline, serf: installed('serf') };
  print(
    '| Members | Change | Agent | CPU time (ms) | Written (KiB) | Resident (MiB) |\n|---:|---|---|---:|---:|---:|',
  );
  for (const size of values.sizes.split(',').map((text) => wholeNumber(USAGE, 'sizes', text, 1)))
    await withHosts({ size, programs, recipes: { hosts: [] } }, (hosts, crowd) =>
      measure(size, hosts, crowd),
    );
});
