import { accessSync, linkSync } from 'node:fs';
import { afterEach, expect, it, vi } from 'vitest';
import { isMountSource } from '../../../../../src/system/files/bind-mounts.ts';
import { commands, host, outcomeOf, put, run, scratch, sh, spec, text } from '../samples.ts';

// Root may write every file, unless the sandbox has dropped its capabilities.
vi.mock('node:fs', async (original) => {
  const real = await original();
  return { ...real, accessSync: vi.fn(real.accessSync) };
});
vi.mock('../../../../../src/system/files/bind-mounts.ts');
afterEach(() => void vi.resetAllMocks());

const files = scratch();

it.each([
  ['is mounted', () => vi.mocked(isMountSource).mockResolvedValue(true)],
  ['has a hard link', () => linkSync(files.path('f'), files.path('snapshot'))],
])('replaces a read-only file that %s', async (_title, share) => {
  const target = files.path('f');
  put(target, 'old\n');
  share();
  vi.mocked(accessSync).mockImplementation((path) => {
    if (String(path).endsWith('/f')) throw Object.assign(new Error('EACCES'), { code: 'EACCES' });
  });
  const result = await run(spec(target, { commands: commands({ reload: sh('true') }) }), [host('a', 2)]);
  expect([outcomeOf(result), text(target)]).toEqual(['replaced', '10.0.0.2 a\n']);
});
