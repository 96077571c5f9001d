import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../support/folder.ts';

it('a build without declarations is current only for a command that needs none', () => {
  const cwd = folderOfTest();
  for (const path of ['scripts/lib', 'src/system/errors.ts'])
    cpSync(join(import.meta.dirname, '../..', path), join(cwd, path), { recursive: true });
  const staleAfter = (...files) => {
    for (const file of files) {
      mkdirSync(dirname(join(cwd, file)), { recursive: true });
      writeFileSync(join(cwd, file), '');
    }
    const script = `import('./scripts/lib/project.ts').then(({ buildNeeded }) =>
      process.stdout.write(String([buildNeeded({ needsTypes: false }), buildNeeded()])))`;
    return execFileSync(process.execPath, ['-e', script], { cwd, encoding: 'utf8' });
  };
  expect(staleAfter('dist/bin/agent.js', '.build/built')).toBe('false,true');
  expect(staleAfter('dist/src/index.d.ts')).toBe('false,false');
});
