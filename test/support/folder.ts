import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, onTestFinished } from 'vitest';
import { removeFolder } from './remove-folder.ts';

function newFolder(): readonly [folder: string, remove: () => void] {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-test-'));
  return [folder, () => removeFolder(folder)];
}

/** Creates a folder that is removed after the current test and its `afterEach`. */
export function folderOfTest(): string {
  const [folder, remove] = newFolder();
  onTestFinished(remove);
  return folder;
}

/** A new folder that is removed after all tests of the file. */
export function folderOfFile(): string {
  const [folder, remove] = newFolder();
  afterAll(remove);
  return folder;
}
