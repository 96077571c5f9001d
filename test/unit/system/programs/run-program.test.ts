import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../../src/system/programs/run-program.ts';
import { needs } from '../../../support/machine.ts';

describe('a program with real pipes', () => {
  const run = (...argv: string[]) =>
    runProgram({ argv, env: process.env, timeoutMs: 20_000, keepBytes: 100, realPipes: true });

  it('can open its standard streams by name', needs('/proc'), async () => {
    const end = await run('/bin/sh', '-ec', 'cat /dev/stdin; echo out > /dev/stdout; echo err > /dev/stderr');
    expect(end).toEqual({
      exit: { type: 'code', code: 0 },
      why: 'finished',
      stdout: 'out\n',
      stderr: 'err\n',
    });
  });

  it('keeps the output of concurrent runs separate', async () => {
    const words = ['a', 'b', 'c', 'd', 'e'];
    const ends = await Promise.all(words.map((word) => run('printf', word)));
    expect(ends.map(({ stdout }) => stdout)).toEqual(words);
  });

  it('reports a program that is not installed', async () => {
    const { exit } = await run('no-such-program');
    expect(exit).toEqual({ type: 'error', message: "'no-such-program' is not installed or not on the PATH" });
  });
});
