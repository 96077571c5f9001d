import { join } from 'node:path';
import { expect, it } from 'vitest';
import { NO_LAB } from '../../bench/chaos/lab.ts';
import { runProgram } from '../../support/agents.ts';

const BENCH = join(import.meta.dirname, '../../../scripts/bench.ts');
/** A minute of faults, and the limits for starting and recovering. */
const MAX_RUN_MS = 600_000;

if (NO_LAB !== undefined) console.warn(`Skipped: a minute of random faults (${NO_LAB})`);

it.skipIf(NO_LAB !== undefined)(
  'keeps the guarantees of jobs, duties, settings and services during a minute of random faults',
  async () => {
    // With a lease of 8 s, the machine may stall the owner for 2 s without causing a violation.
    const args = ['chaos', '1', '--minutes=1', '--lease=8'];
    const command = [process.execPath, '--import', import.meta.resolve('tsx'), BENCH, ...args];
    const { code, stdout, stderr } = await runProgram(command, { timeoutMs: MAX_RUN_MS });
    expect(code, stdout + stderr).toBe(0);
    expect(stdout).toMatch(/^Faults: \w.*\nCommands: .*setting.*\nObserved: .*acquired.* job/m);
  },
  MAX_RUN_MS + 10_000,
);
