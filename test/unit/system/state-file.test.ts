import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readRecord } from '../../../src/recipes/record.ts';
import { RecordFile } from '../../../src/system/record-file.ts';
import { newerStateFiles, StateFile } from '../../../src/system/state-file.ts';
import { folderOfTest } from '../../support/folder.ts';

function rig(content?: string) {
  const path = join(folderOfTest(), 'state');
  if (content !== undefined) writeFileSync(path, content);
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const isRecord = (json: unknown): json is { id: number } => typeof json === 'object';
  return {
    path,
    warnings,
    file: new StateFile(path, warn),
    records: new RecordFile({ path, what: 'history', isRecord, warn }),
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

describe('a file of records', () => {
  it('has the version in each line and no header, which older releases would reject', async () => {
    const { records, text } = rig('{"id":1}\n');
    records.load();
    await records.save({ id: 2 }, () => []);
    await records.close();
    expect(text()).toBe('{"id":1}\n{"version":1,"id":2}\n');
    expect(records.load()).toEqual([{ id: 1 }, { id: 2 }]);
  });

  it('with one newer line is neither appended to nor rewritten', async () => {
    const newer = '{"id":1}\n{"version":2,"key":"x"}\n{"torn';
    const { records, text, warnings } = rig(newer);
    expect(records.load()).toEqual([]);
    for (const id of [1, 2, 3]) await records.save({ id }, () => [{ id }]);
    await records.close();
    expect([text(), warnings.length]).toEqual([newer, 1]);
  });
});

describe('the record of an installed recipe', () => {
  it('is refused if it has a newer version', () => {
    const folder = folderOfTest();
    writeFileSync(join(folder, 'hosts.recipe'), '{"version":2,"recipe":"hosts","set":{},"files":{}}');
    expect(() => readRecord(folder, 'hosts')).toThrow(/a newer release wrote it \(format version 2\)/);
  });
});
