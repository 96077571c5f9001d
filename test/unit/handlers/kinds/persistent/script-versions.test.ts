import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { watchScripts } from '../../../../../src/handlers/kinds/persistent/script-versions.ts';
import { folderOfTest } from '../../../../support/folder.ts';

// A quadratic search needs minutes for this word, and so exceeds the test's timeout.
it('finds a changed script behind a very long word', async () => {
  const directory = folderOfTest();
  const changed = watchScripts({ command: ['env', `KEY=${'a'.repeat(500_000)}`, 'run.py'], directory });
  expect(changed()).toBeUndefined();
  writeFileSync(`${directory}/run.py`, '');
  expect(changed()).toBe('run.py');
});
