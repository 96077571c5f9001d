import { type Host, withHosts } from '../changes/hosts.ts';
import { sleep } from '../fleet.ts';
import { agentRows, serversAt } from './agent-rows.ts';
import { commandsCpuMs, cpuMsPerCall, ownCpuMs, processCpuMs, type Row } from './cpu.ts';
import { withClientRows, withClusterRows } from './library-rows.ts';
import { KEY_TEXT, SERVING_MEMBERS } from './members.ts';
import { GrowthTable } from './table.ts';

const RECIPES = { hosts: [], haproxy: ['-set=check=true', '-set=reload=true'] };
const QUIET_WINDOW_MS = 2_000;
const MAX_QUIET_CPU_MS = 60;
const MAX_QUIET_WINDOWS = 15;

export interface InterfaceOptions {
  readonly sizes: readonly number[];
  /** The `dist/bin/agent.js` of each build, by name. */
  readonly builds: Readonly<Record<string, string | undefined>>;
  /** Selects rows by their title. */
  readonly only: RegExp;
}

/** Waits until the agent has finished the work that follows the mass join. */
export async function untilQuiet({ pid }: Host): Promise<void> {
  for (let windows = 0; windows < MAX_QUIET_WINDOWS; windows += 1) {
    const before = processCpuMs(pid);
    await sleep(QUIET_WINDOW_MS);
    if (processCpuMs(pid) - before < MAX_QUIET_CPU_MS) return;
  }
}

async function measureHost(host: Host, only: RegExp, table: GrowthTable): Promise<void> {
  const measure = async (rows: readonly Row[], cpuMs: () => number): Promise<void> => {
    for (const row of rows.filter(({ title }) => only.test(title)))
      table.add(row.title, await cpuMsPerCall(row, cpuMs));
  };
  await untilQuiet(host);
  await measure(agentRows(host), () => processCpuMs(host.pid) + commandsCpuMs());
  await untilQuiet(host);
  await withClientRows(host, (rows) => measure(rows, () => processCpuMs(host.pid) + ownCpuMs()));
  await withClusterRows(host, (rows) => measure(rows, ownCpuMs));
}

/** Prints one table for each build. Each agent has a cluster of its own, so that no row causes work for another build. */
export async function measureInterfaces({ sizes, builds, only }: InterfaceOptions): Promise<void> {
  for (const [name, program] of Object.entries(builds)) {
    if (program === undefined) continue;
    const table = new GrowthTable(`CPU time of ${name} (ms), by members`, sizes);
    const setup = {
      programs: { [name]: program },
      recipes: RECIPES,
      configOf: (ip: string) => ({ ...serversAt(ip), encrypt_key: KEY_TEXT }),
      members: SERVING_MEMBERS,
    };
    for (const size of sizes)
      await withHosts({ ...setup, size }, ([host]) => measureHost(host as Host, only, table));
    table.print();
  }
}
