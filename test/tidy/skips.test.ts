import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../support/folder.ts';

const VITEST = join(import.meta.dirname, '../../node_modules/vitest/vitest.mjs');
const support = (name: string): string => JSON.stringify(join(import.meta.dirname, '../support', name));

const CONFIG = `import { SkipReporter } from ${support('skip-reporter.ts')};
export default { test: { globals: true, reporters: [new SkipReporter()] } };`;

const SUITE = `import * as machine from ${support('machine.ts')};
const absent = { program: 'reeve-absent' };
describe('a suite', machine.needs(absent), () => it.each([1, 2])('row %i', () => expect.unreachable()));
it('a running test', () => expect.unreachable(machine.skipWithout(absent)));
it('a test that can run', machine.needs({ program: 'sh' }), () => {});`;

it.each([
  ['', 0],
  ['1', 1],
])('with REEVE_REQUIRE_INTEROP=%s, a run with skips counts them and exits with %i', (value, status) => {
  const cwd = folderOfTest();
  writeFileSync(join(cwd, 'vitest.config.mjs'), CONFIG);
  writeFileSync(join(cwd, 'sample.test.mjs'), SUITE);
  const env = { ...process.env, REEVE_REQUIRE_INTEROP: value };
  const run = spawnSync(process.execPath, [VITEST, 'run'], { cwd, env, encoding: 'utf8', timeout: 50_000 });
  expect(run.stdout.match(/Skipped.*/g), run.stderr).toEqual([
    'Skipped  3 tests that need the program reeve-absent',
  ]);
  expect(run.status).toBe(status);
});
