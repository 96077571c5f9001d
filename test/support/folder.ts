import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, onTestFinished } from 'vitest';

const MAX_REMOVALS = 10;

/** An agent that is still running may write a file during the removal, which then has to start again. */
function removeFolder(folder: string, attempt = 1): void {
  try {
    rmSync(folder, { recursive: true, force: true });
  } catch (error) {
    if (attempt === MAX_REMOVALS) throw error;
    removeFolder(folder, attempt + 1);
  }
}

function newFolder(): readonly [folder: string, remove: () => void] {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-test-'));
  return [folder, () => removeFolder(folder)];
}

/** A new folder that is removed after the present test and its `afterEach`. */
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
