// Besides its checks, a host needs the programs that served requests before the job: its balancers' units, and its ports.

import type { RunningPrograms } from '../../api/drain.ts';

export interface ProgramSources {
  /** Returns the units of this host's balancers, and whether each is running. */
  readonly balancerUnits: () => Promise<ReadonlyMap<string, boolean>>;
  readonly listeningPorts: () => Promise<readonly number[]>;
}

/** Returns the units of this host's balancers that run, and those of the `ports` that are open. */
export async function runningPrograms(
  parts: ProgramSources,
  ports: readonly number[],
): Promise<RunningPrograms> {
  const units = await parts.balancerUnits();
  const open = ports.length === 0 ? [] : await parts.listeningPorts();
  return {
    units: [...units.keys()].filter((unit) => units.get(unit)),
    ports: ports.filter((port) => open.includes(port)),
  };
}

/** Returns a function that describes each program that is not running, or was not running at the previous call. */
export function watchPrograms(
  parts: ProgramSources,
  { units = [], ports = [] }: RunningPrograms,
): () => Promise<string[]> {
  let stopped = units;
  let closed = ports;
  return async () => {
    const running = await parts.balancerUnits();
    const open = ports.length === 0 ? [] : await parts.listeningPorts();
    const started = stopped.filter((unit) => running.get(unit) !== false);
    const opened = closed.filter((port) => open.includes(port));
    stopped = units.filter((unit) => running.get(unit) === false);
    closed = ports.filter((port) => !open.includes(port));
    return [
      ...stopped.map(
        (unit) => `${unit} ran before the job, but is not running now (see 'systemctl status ${unit}')`,
      ),
      ...closed.map(
        (port) =>
          `a load balancer sends requests to port ${port}, which was open before the job, but is closed now (if that is intended, give the job "checks": [])`,
      ),
      ...started.map((unit) => `waiting for ${unit} to keep running`),
      ...opened.map((port) => `waiting for port ${port} to stay open`),
    ];
  };
}
