import * as fs from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { unpackedRecipes } from '../../../src/cli/embedded-assets.ts';
import { folderOfTest } from '../../support/folder.ts';

vi.mock('node:sea', () => ({ isSea: () => true, getRawAsset: () => gzipSync('{"a": "text"}') }));
vi.mock('node:fs', async (original) => {
  const real = await original();
  return { ...real, readdirSync: vi.fn(real.readdirSync) };
});

it('keeps the recipes that a concurrent command has just unpacked, and removes those of other releases', () => {
  const cache = folderOfTest();
  vi.stubEnv('XDG_CACHE_HOME', cache);
  const uid = process.getuid();
  // Root would use /var/cache.
  vi.spyOn(process, 'getuid').mockImplementation(() => (new Error().stack.includes('isOurs') ? uid : 1));
  fs.mkdirSync(join(cache, 'reeve/recipes-old'), { recursive: true });
  vi.mocked(fs.readdirSync).mockImplementationOnce((parent) => {
    fs.writeFileSync(join(unpackedRecipes(), 'in-use'), '');
    return fs.readdirSync(parent);
  });
  expect(fs.readdirSync(unpackedRecipes())).toEqual(['a', 'in-use']);
  expect(fs.existsSync(join(cache, 'reeve/recipes-old'))).toBe(false);
});
