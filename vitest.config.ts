import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { InteropReporter } from './test/support/interop-reporter.ts';

/** Suites that touch nothing but memory, and small ones that open loopback sockets for an instant. */
const FAST = ['unit', 'property', 'vectors', 'sim', 'contract', 'tidy'];
/** A thin slice through the suites below: what everybody uses, once. `npm test` runs this and the fast ones. */
const SMOKE = ['smoke'];
/** Suites that run daemons; two files at a time, so that the daemons keep their deadlines on a small machine. */
const LIVE = ['interop', 'e2e'];
/** Tests of any suite that take long: seed bands, large simulated clusters, other vendors' programs. They run with LIVE. */
const SLOW = 'test/**/*.slow.test.ts';

function files(suites: readonly string[]): string[] {
  return suites.map((suite) => `test/${suite}/**/*.test.ts`);
}

const COMMON = {
  // The JSON report has a failure's message but no diff, so the message must be complete.
  chaiConfig: { truncateThreshold: 1_000 },
  // The default of one second is too short on a busy machine.
  expect: { poll: { timeout: 15_000 } },
  setupFiles: ['test/support/property-seed.ts'],
};

const DAEMONS = { ...COMMON, maxWorkers: 2, testTimeout: 90_000, hookTimeout: 60_000 };

/** `REEVE_TEST_REPORT` names a file for a machine-readable report beside the printed one. */
const report = process.env['REEVE_TEST_REPORT'];
const jsonReport: ['json', { outputFile: string }][] =
  report === undefined ? [] : [['json', { outputFile: report }]];

export default defineConfig({
  test: {
    teardownTimeout: 20_000,
    reporters: ['default', new InteropReporter(), ...jsonReport],
    projects: [
      {
        test: {
          name: 'fast',
          ...COMMON,
          include: files(FAST),
          exclude: [SLOW],
          // Generous, for machines that do other things as well.
          testTimeout: 60_000,
          // Files of one worker share what they import: loading it for each took longer than most tests.
          isolate: false,
          // Left to itself, vitest leaves one core idle, which on two is half of them.
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
        },
      },
      { test: { name: 'smoke', include: files(SMOKE), ...DAEMONS, sequence: { groupOrder: 1 } } },
      { test: { name: 'live', include: [...files(LIVE), SLOW], ...DAEMONS, sequence: { groupOrder: 2 } } },
    ],
  },
});
