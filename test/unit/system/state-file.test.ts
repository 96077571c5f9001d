import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRecord } from '../../../src/recipes/record.ts';
import { LinesFile, newerStateFiles } from '../../../src/system/state-file.ts';
import { folderOfTest } from '../../support/folder.ts';

function rig(content: string) {
  const path = join(folderOfTest(), 'state');
  writeFileSync(path, content);
  const warnings: string[] = [];
  return {
    path,
    warnings,
    file: new LinesFile(path, (text) => void warnings.push(text)),
    reported: () => newerStateFiles().flatMap((newer) => (newer.path === path ? [newer.version] : [])),
  };
}

describe('a state file with lines', () => {
  it('is read without its versions, which may be missing', () => {
    expect(rig('{"version":1,"a":1}\n{"a":2}\n').file.read()?.values).toEqual([{ a: 1 }, { a: 2 }]);
  });

  it('of a newer release is not read, and is reported once', () => {
    const { file, warnings, reported } = rig('{"a":1}\n{"version":2}\n');
    expect([file.read(), file.read(), reported()]).toEqual([undefined, undefined, [2]]);
    expect(warnings).toEqual([expect.stringContaining('has format version 2')]);
  });

  it('is noticed if it becomes newer after it was read', () => {
    const { file, path, reported } = rig('{"a":1}');
    file.read();
    writeFileSync(path, '{"version":3}');
    expect([file.isNewer(), reported()]).toEqual([true, [3]]);
  });

  it('is used again after the newer file has been moved away', () => {
    const { file, path, reported } = rig('{"version":2}');
    file.read();
    rmSync(path);
    expect([reported(), file.isNewer()]).toEqual([[], false]);
  });
});

describe('the record of an installed recipe', () => {
  it('is refused if it has a newer version', () => {
    const folder = folderOfTest();
    writeFileSync(join(folder, 'hosts.recipe'), '{"version":2,"recipe":"hosts","set":{},"files":{}}');
    expect(() => readRecord(folder, 'hosts')).toThrow(/a newer release wrote it \(format version 2\)/);
  });
});
