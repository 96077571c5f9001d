import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isBeingWritten } from '../../../../../src/features/render/file/open-writers.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { needs } from '../../../../support/machine.ts';

it('distinguishes processes that write a file from those that read it', needs('/proc'), async () => {
  const folder = folderOfTest();
  const path = join(folder, 'hosts');
  writeFileSync(path, 'one\n');
  const isWritten = async (how: string): Promise<boolean | undefined> => {
    const program = spawn('/bin/sh', ['-c', `exec 3${how}"$1"; echo; read end`, 'sh', path]);
    await once(program.stdout, 'data');
    const found = await isBeingWritten(path);
    program.stdin.end();
    await once(program, 'exit');
    return found;
  };
  expect(await isWritten('<')).toBe(false);
  expect(await isWritten('>>')).toBe(true);
  expect(await isBeingWritten(path)).toBe(false);
  expect(await isBeingWritten(join(folder, 'nothing'))).toBe(false);
});
