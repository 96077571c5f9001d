import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';

const MODULE = new URL('../../../src/cli/no-debugger.ts', import.meta.url).href;

/** Runs `steps` in a new process, and returns what they print. The debugger uses a free port. */
function run(steps: string): string {
  const script = `import { url } from 'node:inspector';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { disableDebuggerSignal } from '${MODULE}';
    process.debugPort = 0;
    ${steps}
    console.log(url() === undefined ? 'closed' : 'open');`;
  const args = ['--import=tsx', '--input-type=module', '--eval', script];
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 30_000 }).stdout.trim();
}

describe('USR1', () => {
  it("neither opens the debugger nor ends the process after a command's own listener is gone", () => {
    const steps = `disableDebuggerSignal();
      const own = () => {};
      process.on('SIGUSR1', own).off('SIGUSR1', own);
      process.kill(process.pid, 'SIGUSR1');
      await sleep(20);`;
    expect(run(steps)).toBe('closed');
  });

  it('leaves no debugger open if it arrived while Node.js was starting', () => {
    const steps = `process.kill(process.pid, 'SIGUSR1');
      while (url() === undefined) await sleep(5);
      disableDebuggerSignal();`;
    expect(run(steps)).toBe('closed');
  });
});
