import { createHash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { recordRetiredKeys } from '../../../../src/agent/state/retired-keys.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { testStores } from '../../../support/platform.ts';

const digestOf = (key: Buffer) => createHash('sha256').update(key.toString('base64')).digest('hex');

it('keeps the digests of former primary keys across starts, but not that of a refused rotation', async () => {
  const [first, refused, second, third] = [
    randomBytes(32),
    randomBytes(32),
    randomBytes(32),
    randomBytes(32),
  ];
  const directory = folderOfTest();
  const run = async (initial: Buffer, ...keyrings: Buffer[][]) => {
    const stores = testStores(directory, []);
    keyrings.forEach(recordRetiredKeys(stores, [initial]));
    await stores.flush(10_000);
  };
  await run(first, [first, refused], [first], [first, second], [second, first], [second]);
  await run(second, [second, third], [third, second], [third]);
  expect(JSON.parse(readFileSync(join(directory, 'retired-keys.json'), 'utf8')).digests).toEqual(
    [first, second].map(digestOf),
  );
});

it('no longer lists a retired key that has become the primary key again', async () => {
  const [first, second, directory] = [randomBytes(32), randomBytes(32), folderOfTest()];
  const stores = testStores(directory);
  [[second], [second, first], [first]].forEach(recordRetiredKeys(stores, [first]));
  await stores.flush(10_000);
  expect(JSON.parse(readFileSync(join(directory, 'retired-keys.json'), 'utf8')).digests).toEqual([
    digestOf(second),
  ]);
});
