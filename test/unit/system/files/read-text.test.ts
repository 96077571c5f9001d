import { execFileSync, spawn } from 'node:child_process';
import { closeSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readBytesAsync, readText } from '../../../../src/system/files/read-text.ts';
import { folderOfFile } from '../../../support/folder.ts';

const folder = folderOfFile();

it('a file is read whole, and not beyond its limit', () => {
  const path = join(folder, 'file');
  writeFileSync(path, 'é'.repeat(50_000));
  expect(readText(path, 100_000)).toBe('é'.repeat(50_000));
  expect(() => readText(path, 99_999)).toThrow('larger than 99999 bytes');
  expect(() => readText('/dev/zero', 99_999)).toThrow('larger than 99999 bytes');
});

it('a pipe is read until its writer closes it', () => {
  const path = join(folder, 'pipe');
  execFileSync('mkfifo', [path]);
  spawn('sh', ['-c', 'exec >"$0"; echo one; sleep 0.1; echo two', path]);
  expect(readText(path, 100, 20_000)).toBe('one\ntwo\n');
});

it('an asynchronous read also waits for the rest of a pipe', async () => {
  const path = join(folder, 'slow');
  execFileSync('mkfifo', [path]);
  const writer = openSync(path, 'r+');
  writeSync(writer, 'one');
  const reading = readBytesAsync(path, 100);
  writeSync(writer, 'two');
  closeSync(writer);
  expect(String(await reading)).toBe('onetwo');
});

it('a pipe without a writer reads as empty and does not block', () => {
  const path = join(folder, 'silent');
  execFileSync('mkfifo', [path]);
  expect(readText(path, 100, 0)).toBe('');
});
