import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { runProgram } from '../../../../src/system/programs/run-program.ts';
import { RunningProgram } from '../../../../src/system/programs/running-program.ts';
import { ChannelPool } from '../../../../src/system/scripts/channels.ts';
import { folderOfTest } from '../../../support/folder.ts';

// Imitates a libuv that uses posix_spawn, with which Node.js throws for a script without `#!`.
vi.mock('node:child_process', async (original) => {
  const real = await original();
  const spawn = (file, ...rest) => {
    if (file.endsWith('plain')) throw Object.assign(new Error('spawn ENOEXEC'), { code: 'ENOEXEC' });
    return real.spawn(file, ...rest);
  };
  return { ...real, spawn };
});

function scriptWithoutShebang() {
  const folder = folderOfTest();
  writeFileSync(join(folder, 'plain'), `printf '%s|' "$@" > ${folder}/out; exit 3\n`, { mode: 0o755 });
  return { folder, output: () => readFileSync(join(folder, 'out'), 'utf8') };
}

it('runs a command without #! from the PATH, with its arguments unchanged', async () => {
  const { folder, output } = scriptWithoutShebang();
  const argv = ['plain', 'a b', '$HOME'];
  const { exit } = await runProgram({ argv, env: { PATH: folder }, timeoutMs: 20_000, keepBytes: 100 });
  expect([exit, output()]).toEqual([{ type: 'code', code: 3 }, 'a b|$HOME|']);
});

it('runs a handler without #!', async () => {
  const { folder, output } = scriptWithoutShebang();
  const pool = new ChannelPool(() => {});
  const launch = {
    file: './plain',
    args: ['x'],
    directory: folder,
    environment: {},
    hasSeparateStderr: true,
  };
  const channels = await pool.acquire(new Uint8Array(), launch);
  const { exit } = await new RunningProgram({ channels, timeoutMs: 20_000, termGraceMs: 0 }).done;
  pool.close();
  expect([exit, output()]).toEqual([{ type: 'code', code: 3 }, 'x|']);
});
