import type { Reporter, TestModule } from 'vitest/node';
import { CHROMIUM_BIN, HAPROXY_BIN, PROMETHEUS_BIN, SERF_BIN } from './interop.ts';

const LIVE = /[\\/]test[\\/](smoke|interop|e2e)[\\/]/;

/**
 * Says which live tests were skipped and why. With `REEVE_REQUIRE_INTEROP=1` a run without the programs to test against
 * fails: it was to prove compatibility, and may not pass by proving nothing.
 */
export class InteropReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    let skipped = 0;
    for (const module of modules) {
      if (!LIVE.test(module.moduleId)) continue;
      const count = [...module.children.allTests('skipped')].length;
      skipped += count;
      if (count > 0) process.stdout.write(`     Skipped  ${count} tests of ${module.relativeModuleId}\n`);
    }
    if (skipped === 0) return;
    const programs = {
      serf: SERF_BIN,
      haproxy: HAPROXY_BIN,
      chromium: CHROMIUM_BIN,
      prometheus: PROMETHEUS_BIN,
    };
    const missing = Object.entries(programs)
      .filter(([, path]) => path === undefined)
      .map(([name]) => name);
    if (missing.length === 0) {
      process.stdout.write(
        '     Skipped  they need REEVE_CONSUL_TOOLS, or root, mounts or network namespaces, which this machine refuses\n',
      );
      return;
    }
    process.stdout.write(
      `     Skipped  not found on the PATH: ${missing.join(' and ')} (on Debian: apt-get install ${missing.join(' ')})\n`,
    );
    if (process.env['REEVE_REQUIRE_INTEROP'] !== '1') return;
    process.stdout.write('     Skipped  REEVE_REQUIRE_INTEROP=1 forbids skipping them: the run has failed\n');
    process.exitCode = 1;
  }
}
