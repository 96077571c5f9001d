import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { systemHost } from '../../../../src/agent/config/host.ts';
import { readConfiguration } from '../../../../src/agent/config/load.ts';
import { flagsForPaths } from '../../../../src/agent/config/read/flags.ts';
import { folderOfTest } from '../../../support/folder.ts';

vi.mock('node:child_process', async (original) => ({ ...(await original()), execFileSync: vi.fn() }));

it.each([
  [{ code: 'ETIMEDOUT' }, "the lookup of the user 'deploy' timed out after 5s"],
  [{ status: 2 }, "user 'deploy' does not exist"],
])('refuses a user after one lookup that ends with %o', async (fields, text) => {
  vi.mocked(execFileSync)
    .mockReset()
    .mockImplementation(() => {
      throw Object.assign(new Error('getent'), fields);
    });
  const [path, program] = [join(folderOfTest(), 'a.json'), { run: 'true', user: 'deploy' }];
  writeFileSync(
    path,
    JSON.stringify({ bind: '127.0.0.1', handlers: { h: program }, checks: { c: program } }),
  );
  const { faults } = await readConfiguration(flagsForPaths([path]), {}, systemHost);
  expect(faults.map((fault) => fault.text)).toEqual(Array(2).fill(expect.stringContaining(text)));
  expect(execFileSync).toHaveBeenCalledOnce();
});
