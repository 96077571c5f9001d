import { execFileSync } from 'node:child_process';
import { closeSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { discard, nameOf, openOutput, PipePool } from '../../../../src/system/programs/pipes.ts';
import { needs } from '../../../support/machine.ts';

const COUNT = 60;
const PRINT_PIPES = `
  const { nameOf, PipePool } = await import('./src/system/programs/pipes.ts');
  const pool = new PipePool();
  for (let i = 0; i < ${COUNT}; i += 1) console.log(nameOf(await pool.take()));`;

const TAKE_AT_ONCE = `
  const { PipePool } = await import('./src/system/programs/pipes.ts');
  const pool = new PipePool();
  const pipes = await Promise.all(Array.from({ length: ${COUNT} }, () => pool.take()));
  console.log(String(new Set(pipes).size));`;

it('serves many callers at once within a low limit of descriptors', needs('/proc'), () => {
  const command = 'ulimit -n 160 && exec "$0" --import=tsx --input-type=module -e "$1"';
  const printed = execFileSync('/bin/sh', ['-c', command, process.execPath, TAKE_AT_ONCE], {
    encoding: 'utf8',
  });
  expect(Number(printed)).toBe(COUNT);
});

it('hands out each pipe once, and none that the process has inherited', needs('/proc'), async () => {
  const pool = new PipePool();
  const inherited = await pool.take();
  const { reader, writer } = openOutput(inherited);
  onTestFinished(() => {
    for (const fd of [reader, writer]) closeSync(fd);
    discard(inherited);
    pool.close();
  });
  // Node.js passes an inherited descriptor on to its own children if the number is this high.
  const gap = Array<'ignore'>(200).fill('ignore');
  const printed = execFileSync(process.execPath, ['--import=tsx', '--input-type=module', '-e', PRINT_PIPES], {
    stdio: ['ignore', 'pipe', ...gap, writer],
    encoding: 'utf8',
  });
  const names = new Set(printed.trim().split('\n'));
  expect([names.size, names.has(nameOf(inherited))]).toEqual([COUNT, false]);
});
