import type { Reporter, TestModule } from 'vitest/node';

/**
 * Prints each unmet requirement, with the number of tests that were skipped because of it (see `machine.ts`).
 * With `REEVE_REQUIRE_INTEROP=1`, such a skip fails the run.
 */
export class SkipReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    for (const module of modules) {
      // Some live tests use their own skip condition instead of `needs`.
      const { length } = [...module.children.allTests('skipped')].filter((test) => !test.meta().lacks);
      if (length > 0) process.stdout.write(`    Skipped  ${length} in ${module.relativeModuleId}\n`);
    }
    const counts = new Map<string, number>();
    for (const test of modules.flatMap((module) => [...module.children.allTests('skipped')])) {
      const { lacks } = test.meta();
      if (lacks !== undefined) counts.set(lacks, (counts.get(lacks) ?? 0) + 1);
    }
    for (const [lacks, count] of [...counts].sort(([, a], [, b]) => b - a)) {
      const tests = count === 1 ? '1 test that needs' : `${count} tests that need`;
      process.stdout.write(`    Skipped  ${tests} ${lacks}\n`);
    }
    if (counts.size === 0 || process.env['REEVE_REQUIRE_INTEROP'] !== '1') return;
    process.stdout.write(
      '     Failed  REEVE_REQUIRE_INTEROP=1 forbids these skips. Provide what the tests need.\n',
    );
    process.exitCode = 1;
  }
}
