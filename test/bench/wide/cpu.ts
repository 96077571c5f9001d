import { readdirSync, readFileSync } from 'node:fs';
import { sleep } from '../fleet.ts';

const MS_PER_TICK = 10;

/** The CPU time of a process's threads, without its children. Unlike /proc/PID/stat, it resolves less than a tick. */
export function processCpuMs(pid: number): number {
  const nanoseconds = readdirSync(`/proc/${pid}/task`).map((thread) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10),
  );
  return nanoseconds.reduce((sum, used) => sum + used, 0) / 1e6;
}

/** The CPU time of the commands that this process has run. See `cutime` and `cstime` in proc(5). */
export function commandsCpuMs(): number {
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return MS_PER_TICK * (Number(fields[13]) + Number(fields[14]));
}

export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

export interface Row {
  readonly title: string;
  /** The number of measured calls. */
  readonly calls: number;
  /** The pause after each call, for work that the call leaves to the agent, or until a cache has expired. */
  readonly pauseMs?: number;
  call(): unknown;
}

/** Returns the mean CPU time of a call. A first call, which loads and compiles the code, is not counted. */
export async function cpuMsPerCall({ calls, pauseMs = 0, call }: Row, cpuMs: () => number): Promise<number> {
  const callAndPause = async (): Promise<void> => {
    await call();
    if (pauseMs > 0) await sleep(pauseMs);
  };
  await callAndPause();
  const before = cpuMs();
  for (let count = 0; count < calls; count += 1) await callAndPause();
  return (cpuMs() - before) / calls;
}
