import { closeSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { makePipes, PIPES_PER_SHELL } from '../../../../src/system/programs/make-pipes.ts';
import { nameOf, openInput } from '../../../../src/system/programs/pipes.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { needs } from '../../../support/machine.ts';

const SHELLS = needs('/proc', { program: 'dash' }, { program: 'bash' });

async function pipesOf(shellCommand: string): Promise<number[]> {
  const shell = join(folderOfTest(), 'sh');
  writeFileSync(shell, `#!/bin/sh\nexec ${shellCommand} "$@"\n`, { mode: 0o755 });
  const pipes = await makePipes(shell);
  onTestFinished(() => {
    for (const fd of pipes) closeSync(fd);
  });
  return pipes;
}

// Unless it is called `sh`, bash reads ~/.bashrc if its input is a socket.
it.each([
  ['dash', 'dash', PIPES_PER_SHELL],
  ['bash with files for here-documents', 'env BASH_COMPAT=50 bash --posix --norc', 6],
])('gets distinct, empty pipes from %s', SHELLS, async (_title, shellCommand, count) => {
  const pipes = await pipesOf(shellCommand);
  expect(new Set(pipes.map((fd) => nameOf({ fd }))).size).toBe(count);
  const inputs = pipes.map((fd) => {
    const { reader } = openInput({ fd }, Buffer.from('input'));
    onTestFinished(() => closeSync(reader));
    return readFileSync(reader, 'utf8');
  });
  expect(inputs).toEqual(Array(count).fill('input'));
});

it('rejects if the shell creates no pipes', needs('/proc'), async () => {
  await expect(pipesOf('true')).rejects.toThrow('did not create the pipes');
});
