/**
 * Summarises the given vitest JSON reports. Prints the reason for each failure, then the names of the failed tests, and
 * last `N passed, N failed, N skipped`.
 */
import { existsSync, readFileSync } from 'node:fs';
import { basename, relative } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import type { JsonTestResult, JsonTestResults } from 'vitest/node';

const MAX_REASON_LINES = 24;
const MAX_REASON_CHARACTERS = 2_000;
/** A long log is often cut to its last 40 lines. If more tests fail, their names share lines. */
const MAX_NAME_LINES = 36;

interface Failure {
  readonly name: string;
  readonly reason: string;
}

const failures: Failure[] = [];
let passed = 0;
let skipped = 0;
for (const path of process.argv.slice(2)) {
  if (!existsSync(path)) {
    failures.push({ name: basename(path), reason: 'The test run ended without writing this report.' });
    continue;
  }
  const report: JsonTestResults = JSON.parse(readFileSync(path, 'utf8'));
  failures.push(...report.testResults.flatMap(failuresOf));
  passed += report.numPassedTests;
  skipped += report.numPendingTests + report.numTodoTests;
}
for (const failure of failures) explain(failure);
const names = failures.map(({ name }) => name.replaceAll('\n', ' '));
const perLine = Math.ceil(names.length / MAX_NAME_LINES);
while (names.length > 0) process.stdout.write(`FAILED: ${names.splice(0, perLine).join(' | ')}\n`);
process.stdout.write(`${passed} passed, ${failures.length} failed, ${skipped} skipped\n`);

function failuresOf({ name, status, message, assertionResults }: JsonTestResult): Failure[] {
  const file = relative('.', name);
  const tests = assertionResults
    .filter((test) => test.status === 'failed')
    .map((test) => ({ name: `${file} > ${test.fullName}`, reason: (test.failureMessages ?? []).join('\n') }));
  // If an import or `beforeAll` throws, the file fails without a failed test.
  return status === 'failed' && tests.length === 0 ? [{ name: file, reason: message }] : tests;
}

function explain({ name, reason }: Failure): void {
  const lines = stripVTControlCharacters(reason).slice(0, MAX_REASON_CHARACTERS).split('\n');
  const text = lines.filter((line) => !line.includes('/node_modules/')).slice(0, MAX_REASON_LINES);
  process.stdout.write(`${name}\n${text.map((line) => `    ${line}`).join('\n')}\n`);
}
