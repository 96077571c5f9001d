import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRecord } from '../../../src/recipes/record.ts';
import { newerStateFiles, StateFile } from '../../../src/system/state-file.ts';
import { folderOfTest } from '../../support/folder.ts';

function rig(content?: string) {
  const path = join(folderOfTest(), 'state');
  if (content !== undefined) writeFileSync(path, content);
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  return {
    path,
    warnings,
    file: new StateFile(path, warn),
    text: () => readFileSync(path, 'utf8'),
    reported: () => newerStateFiles().flatMap((newer) => (newer.path === path ? [newer.version] : [])),
  };
}

describe('a state file', () => {
  it('is written with its version and read without it', () => {
    const { file, text } = rig();
    file.write(() => [{ a: 1 }]);
    expect(text()).toBe('{"version":1,"a":1}\n');
    expect(file.read()?.values).toEqual([{ a: 1 }]);
  });

  it('has the current format if its version is missing', () => {
    const { file, warnings } = rig('{"a":1}');
    expect([file.read()?.values, warnings]).toEqual([[{ a: 1 }], []]);
  });

  it('with a newer version is not used, replaced or removed, and is reported once', () => {
    const newer = '{\n  "version": 2,\n  "a": 1\n}';
    const { file, text, warnings, reported } = rig(newer);
    expect([file.read(), file.write(() => [{ a: 2 }]), file.read()]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
    file.remove();
    expect([text(), reported()]).toEqual([newer, [2]]);
    expect(warnings).toEqual([expect.stringContaining('has format version 2')]);
  });

  it('is not replaced if it becomes newer after it was read', () => {
    const { file, path, text, reported } = rig('{"a":1}');
    file.read();
    writeFileSync(path, '{"version":3}');
    file.write(() => [{ a: 2 }]);
    expect([text(), reported()]).toEqual(['{"version":3}', [3]]);
  });

  it('is used again after the newer file has been moved away', () => {
    const { file, path, reported } = rig('{"version":2}');
    file.read();
    rmSync(path);
    expect(reported()).toEqual([]);
    file.write(() => [{ a: 2 }]);
    expect([existsSync(path), reported()]).toEqual([true, []]);
  });
});

describe('the record of an installed recipe', () => {
  it('is refused if it has a newer version', () => {
    const folder = folderOfTest();
    writeFileSync(join(folder, 'hosts.recipe'), '{"version":2,"recipe":"hosts","set":{},"files":{}}');
    expect(() => readRecord(folder, 'hosts')).toThrow(/a newer release wrote it \(format version 2\)/);
  });
});
