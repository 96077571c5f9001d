import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { rendererSpecs } from '../../../../../src/features/render/config.ts';
import { poolReader } from '../../../../../src/features/render/pools/reader.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { host } from '../samples.ts';

function readerOf(keys: object) {
  const target = join(folderOfTest(), 'upstreams');
  const specs = rendererSpecs(
    new Map([['lb', new Map(Object.entries({ template: '/t', target, ...keys }))]]),
  );
  const context = {
    clock: SYSTEM_CLOCK,
    self: () => host('lb', 1),
    facts: () => ({ members: [host('web2', 2)] }),
  };
  const read = poolReader(context as never);
  return async (text: string): Promise<number[]> => {
    writeFileSync(target, text);
    return (await read(specs[0]!)).flatMap(({ servers }) => servers.map(({ port }) => port));
  };
}

it('reads the file as it is at each call', async () => {
  const portsIn = readerOf({ reload: ['true'] });
  expect([await portsIn('to 10.0.0.2:80'), await portsIn('to 10.0.0.2:81')]).toEqual([[80], [81]]);
});

it.each([{}, { reload: ['true'], probe: 'off' }])(
  'finds no pool in a renderer with only %j',
  async (keys) => {
    expect(await readerOf(keys)('to 10.0.0.2:80')).toEqual([]);
  },
);
