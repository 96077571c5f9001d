import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { errorLine } from '../../../../src/system/programs/error-line.ts';

it.each([
  ['throw new Error("down", { cause: new Error("inner") })', 'Error: down'],
  ['throw "down"', 'down'],
  ['console.error(Object.assign(new Error("down"), { code: 1 }))', 'Error: down'],
])('finds the error of Node.js in: %s', (code, line) => {
  expect(errorLine(spawnSync(process.execPath, ['-e', code], { encoding: 'utf8', env: {} }).stderr)).toBe(
    line,
  );
});

it.each([
  [
    'Traceback (most recent call last):\n  File "a", line 1\n    f()\n    ^^^\nOSError: down\n\tRetry\n',
    'OSError: down Retry',
  ],
  ['\x1b[38:5:196mdown\n\x1b(B\x1b[m\x0f', 'down'],
  ['\x1b[31mERROR\x07: down', 'ERROR\x07: down'],
  ['starting\nsh: 1: x: not found\n\n', 'sh: 1: x: not found'],
])('finds the error in %j', (printed, line) => {
  expect(errorLine(printed)).toBe(line);
});
