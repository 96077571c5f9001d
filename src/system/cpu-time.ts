import type { Millis } from '../base/machine.ts';

/** The CPU time that this process has used. Unlike a clock, it does not advance while the process waits or is paused. */
export function cpuMs(): Millis {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
