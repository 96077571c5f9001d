import { existsSync, linkSync, rmSync } from 'node:fs';
import { tryOr } from '../../base/try-or.ts';
import type { StateFiles } from './files.ts';

/**
 * Makes `health` report that a file has lost records. The file gets a second name, which survives its next rewrite and
 * keeps the warning through restarts until the operator deletes it. Call this function at every start.
 *
 * @param why undefined if the file is intact now
 * @returns true if the file has been kept, and may therefore be replaced at once
 */
export function reportDamage(files: StateFiles, path: string, what: string, why?: string): boolean {
  const copy = `${path}.damaged`;
  const isKept = why !== undefined && tryOr(() => keep(path, copy), false);
  const hasNoCopy = why !== undefined && !isKept;
  if (!hasNoCopy && !existsSync(copy)) return false;
  const text = `the ${what} in '${path}' ${why ?? 'was damaged or unreadable at an earlier start'}, so it may be incomplete`;
  const ending = hasNoCopy ? "run 'reeve restart'" : `delete '${copy}', which has the old content`;
  const next = `check that this host's handlers have done their work, and then ${ending}`;
  files.report(copy, { text, next }, () => hasNoCopy || existsSync(copy));
  return isKept;
}

function keep(path: string, copy: string): true {
  rmSync(copy, { force: true });
  linkSync(path, copy);
  return true;
}
