import type { Millis } from '../../src/base/machine.ts';
import { SYSTEM_CLOCK, systemPlatform } from '../../src/runtime/platform.ts';
import { World } from '../../src/sim/world/world.ts';
import { type RestartState, Stores } from '../../src/system/platform/stores.ts';
import { SimMachine } from '../sim/platform/machine.ts';
import { runFor, runToEnd } from '../sim/platform/run.ts';

/** Stores on the real disk and clock. An empty `directory` means that there is no state directory. */
export function testStores(directory: string, warnings: string[] = [], inherited?: RestartState): Stores {
  const disk = directory === '' ? undefined : systemPlatform().disk(directory);
  return new Stores({ clock: SYSTEM_CLOCK, disk, inherited, warn: (text) => warnings.push(text) });
}

/** One simulated host for unit tests. Time passes only in `pass` and `finish`. */
export function virtualHost() {
  const world = new World(1);
  const machine = new SimMachine(world, { ip: '10.0.0.1', port: 7946 }, 1);
  const warnings: string[] = [];
  return {
    machine,
    disk: machine.disk,
    warnings,
    pass: (ms: Millis) => runFor(world, ms),
    finish: <T>(work: Promise<T>) => runToEnd(world, work),
    /** Starts a process. Pass the `restartState()` of an earlier process's stores to simulate `reeve restart`. */
    spawn({ inherited, hasDirectory = true }: { inherited?: RestartState; hasDirectory?: boolean } = {}) {
      const process = machine.spawn();
      const { clock, random } = process;
      const stores = new Stores({
        clock,
        disk: hasDirectory ? process.disk('/state') : undefined,
        inherited: inherited && JSON.parse(JSON.stringify(inherited)),
        warn: (text) => warnings.push(text),
      });
      return { process, clock, random, stores };
    },
  };
}
