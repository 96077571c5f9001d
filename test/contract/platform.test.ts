import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { systemPlatform } from '../../src/runtime/platform.ts';
import { World } from '../../src/sim/world/world.ts';
import { SimMachine } from '../sim/platform/machine.ts';
import type { SimProcess } from '../sim/platform/process.ts';
import { runToEnd } from '../sim/platform/run.ts';
import { folderOfTest } from '../support/folder.ts';
import { platformContract } from './platform.ts';

platformContract('real', () => ({
  create: () => ({ platform: systemPlatform(), ip: '127.0.0.1', port: 0, stateDir: folderOfTest() }),
  finish: (work) => work,
  async stall(_platform, ms, onInput) {
    const written = join(folderOfTest(), 'written');
    spawn('sh', ['-c', 'echo input; touch "$0"', written]).stdout.once('data', onInput);
    // The stall begins after the caller has set its timer, and ends when the timers are next in the event loop.
    setImmediate(() => {
      for (const until = performance.now() + ms; performance.now() < until || !existsSync(written););
    });
  },
}));

platformContract('simulated', () => {
  const world = new World(1);
  let hosts = 0;
  return {
    create() {
      hosts += 1;
      const address = { ip: `10.0.0.${hosts}`, port: 7946 };
      return { ...address, platform: new SimMachine(world, address, 1).spawn(), stateDir: '/state' };
    },
    finish: (work) => runToEnd(world, work),
    async stall(platform, ms, onInput) {
      (platform as SimProcess).stall(ms);
      (platform as SimProcess).later(ms / 2, onInput);
    },
  };
});
