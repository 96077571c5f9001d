import { existsSync, renameSync, rmSync } from 'node:fs';
import { type DropIns, pendingDropIns } from '../../../system/drop-ins.ts';
import { replaceFile } from '../../../system/files.ts';
import type { EarlierFile } from './task.ts';

const DROP_IN_MODE = 0o644;

/** @returns a sentence for each file */
export async function restoreFiles(files: readonly EarlierFile[]): Promise<string[]> {
  const done: string[] = [];
  for (const { path, base64, mode } of files) {
    if (base64 === undefined) rmSync(path, { force: true });
    else await replaceFile(path, Buffer.from(base64, 'base64'), mode);
    done.push(`${path} was ${base64 === undefined ? 'removed' : 'restored'}.`);
  }
  return done;
}

/**
 * Puts back the drop-ins that the service last ran with. A rejected drop-in is kept as FILE.failed, which systemd ignores.
 * @param tried the drop-ins that the unit did not start with
 * @param undo the files that the caller has changed, which are restored without a copy
 * @returns a sentence for each file
 */
export async function rollBack(
  inEffect: DropIns,
  tried: DropIns,
  undo: readonly EarlierFile[],
): Promise<string[]> {
  const done = await restoreFiles(undo);
  const isUndone = (path: string): boolean => undo.some((file) => file.path === path);
  for (const path of pendingDropIns(inEffect, tried)) {
    if (isUndone(path) || !existsSync(path)) continue;
    renameSync(path, `${path}.failed`);
    done.push(`${path} was moved to ${path}.failed.`);
  }
  // A drop-in that the operator has deleted comes back only if no other change explains the failure.
  const isExplained = done.length > 0;
  for (const [path, text] of Object.entries(inEffect)) {
    if (text === null || isUndone(path) || existsSync(path) || (isExplained && !(path in tried))) continue;
    try {
      await replaceFile(path, Buffer.from(text), DROP_IN_MODE);
      done.push(`The previous ${path} was restored.`);
    } catch {
      // The operator may have removed the whole directory. The service must be started in any case.
      done.push(`The previous ${path} could not be restored.`);
    }
  }
  return done;
}
