import type { Reporter, TestModule } from 'vitest/node';

const MAX_FILES = 20;

/** Lists the slowest files of a run. Unlike the JSON report, it counts the time of `beforeAll`, where labs start. */
export class SlowestReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const lines = modules
      .map((module) => ({ path: module.relativeModuleId, ms: module.diagnostic().duration }))
      .sort((a, b) => b.ms - a.ms)
      .slice(0, MAX_FILES)
      .map(({ path, ms }) => `${(ms / 1_000).toFixed(1).padStart(10)} s  ${path}\n`);
    process.stdout.write(`The ${lines.length} slowest files:\n${lines.join('')}`);
  }
}
