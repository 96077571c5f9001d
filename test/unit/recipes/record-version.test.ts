import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRecord } from '../../../src/recipes/record.ts';
import { folderOfTest } from '../../support/folder.ts';

describe('the record of an installed recipe', () => {
  it('is refused if it has a newer version', () => {
    const folder = folderOfTest();
    writeFileSync(join(folder, 'hosts.recipe'), '{"version":2,"recipe":"hosts","set":{},"files":{}}');
    expect(() => readRecord(folder, 'hosts')).toThrow(/a newer release wrote it \(format version 2\)/);
  });
});
