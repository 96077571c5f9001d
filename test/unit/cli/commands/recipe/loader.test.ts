import { accessSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { refuseBadConfig } from '../../../../../src/cli/commands/recipe/loader.ts';
import { folderOfTest } from '../../../../support/folder.ts';

vi.mock('node:fs', async (original) => ({ ...(await original()), accessSync: vi.fn() }));

it('advises sudo if this user may not read a configuration file', async () => {
  const directory = folderOfTest();
  writeFileSync(join(directory, 'reeve.json'), '{}');
  vi.mocked(accessSync).mockImplementation((path) => {
    if (path !== directory) throw Object.assign(new Error('denied'), { code: 'EACCES' });
  });
  await expect(refuseBadConfig({ directory }, '', {})).rejects.toThrow(
    /reeve\.json\. Repeat this command with sudo/,
  );
});
