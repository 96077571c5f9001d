import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemHost } from '../../../../../src/agent/config/host.ts';
import { readConfiguration } from '../../../../../src/agent/config/load.ts';
import { flagsForPaths } from '../../../../../src/agent/config/read/flags.ts';
import { folderOfTest } from '../../../../support/folder.ts';

const KINDS = ['handlers', 'checks', 'jobs', 'duties'];

it.each(KINDS.flatMap((key) => [{ user: 'nosuchdeployer' }, { command: ['true'] }].map((bad) => [key, bad])))(
  'points to the file that declares the invalid entry of %s with %j',
  async (key, bad) => {
    const folder = folderOfTest();
    for (const name of ['a', 'b', 'c']) {
      const entry = { run: 'true', ...(name === 'b' && bad) };
      writeFileSync(
        join(folder, `${name}.json`),
        JSON.stringify({ bind: '127.0.0.1', [key]: { [name]: entry } }),
      );
    }
    const { faults } = await readConfiguration(flagsForPaths([folder]), {}, systemHost);
    expect(faults.map(({ place }) => place?.path)).toEqual([join(folder, 'b.json')]);
  },
);
