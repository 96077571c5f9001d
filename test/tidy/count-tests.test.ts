import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../support/folder.ts';

const SCRIPT = join(import.meta.dirname, '../../scripts/count-tests.ts');

it.each([3, 90])('names %i failed tests and a failed hook in the last 40 lines', (count) => {
  const tests = Array.from({ length: count }, (_, at) => ({
    status: 'failed',
    fullName: `test <${at}>`,
    failureMessages: ['a long reason\n'.repeat(50)],
  }));
  const testResults = [
    { name: 'hook.test.ts', status: 'failed', message: '', assertionResults: [{ status: 'skipped' }] },
    { name: 'many.test.ts', status: 'failed', message: '', assertionResults: tests },
  ];
  const report = join(folderOfTest(), 'report.json');
  writeFileSync(
    report,
    JSON.stringify({ testResults, numPassedTests: 5, numPendingTests: 1, numTodoTests: 0 }),
  );
  const output = execFileSync(process.execPath, [SCRIPT, report], { encoding: 'utf8' });
  const tail = output.split('\n').slice(-40).join('\n');
  for (const { fullName } of tests) expect(tail).toContain(`many.test.ts > ${fullName}`);
  expect(tail).toContain('FAILED: hook.test.ts');
  expect(tail).toContain(`\n5 passed, ${count + 1} failed, 1 skipped\n`);
});
