import type { Reporter, TestModule } from 'vitest/node';

/** Prints each file's time, the slowest last. Unlike the JSON report, it counts `beforeAll`, where labs start. */
export class DurationReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const lines = modules
      .map((module) => ({ path: module.relativeModuleId, ms: module.diagnostic().duration }))
      .sort((a, b) => a.ms - b.ms)
      .map(({ path, ms }) => `${(ms / 1_000).toFixed(1).padStart(10)} s  ${path}\n`);
    process.stdout.write(`Time of each file:\n${lines.join('')}`);
  }
}
