import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeKeyringFile } from '../../../../src/agent/config/files/keyring-file.ts';
import { keyringDrift } from '../../../../src/agent/warnings/keyring-drift.ts';
import { folderOfTest } from '../../../support/folder.ts';

const key = (fill: number) => Buffer.alloc(32, fill);
const cluster = { installedKeys: () => [1, 2].map(key) };

it.each([
  [[2], 'no longer has the primary key'],
  [[3, 1], 'not installed'],
  [[], 'unusable'],
])('reports a file with the keys %j until it is fixed', async (saved, text) => {
  const path = join(folderOfTest(), 'keyring');
  await writeKeyringFile(path, saved.map(key));
  expect(keyringDrift(path, cluster)[0]?.text).toContain(text);
  expect(keyringDrift(path, cluster)[0]?.next).toMatch(/keys -save.*keys -rotate -stdin/);
  await writeKeyringFile(path, [2, 1].map(key));
  expect(keyringDrift(path, cluster)).toEqual([]);
});
