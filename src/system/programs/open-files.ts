// Lists the open files of processes. Works only on Linux, and an ordinary user sees only their own processes.

import { readdirSync, readlinkSync } from 'node:fs';
import { tryOr } from '../../base/try-or.ts';

/**
 * The maximum number of processes to scan. Without a limit, another user could slow the scan by starting many
 * processes.
 */
export const MAX_PROCESSES = 4096;

export interface OpenFile {
  /** The descriptor's path under `/proc`. */
  readonly at: string;
  /** A path, or a kernel name such as `socket:[4711]`. */
  readonly name: string;
}

export function processIds(): readonly number[] {
  const names = tryOr(() => readdirSync('/proc'), []).filter((name) => /^\d+$/.test(name));
  return names.slice(0, MAX_PROCESSES).map(Number);
}

export function openFiles(pid: number): readonly OpenFile[] {
  const directory = `/proc/${pid}/fd`;
  return tryOr(() => readdirSync(directory), []).map((descriptor) => {
    const at = `${directory}/${descriptor}`;
    return { at, name: tryOr(() => readlinkSync(at), '') };
  });
}
