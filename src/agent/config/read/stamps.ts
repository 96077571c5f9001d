import { statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { KeyTable } from '../../../base/config-spec.ts';
import { filesOf } from './file.ts';

/** The change time (ctime) of each configuration file and directory. Unlike mtime, a copy does not preserve it. */
export type Stamps = ReadonlyMap<string, number>;

/** Returns undefined if a source is a pipe or a device, because such a source cannot be read twice. */
export function stampsOf(table: KeyTable, paths: readonly string[]): Stamps | undefined {
  const stamps = new Map<string, number>();
  for (const path of paths) {
    try {
      for (const file of new Set([path, ...filesOf(table, path)])) {
        const stats = statSync(file);
        if (!stats.isFile() && !stats.isDirectory()) return undefined;
        stamps.set(file, stats.ctimeMs);
      }
    } catch {
      // Loading the configuration reports the error.
      stamps.delete(path);
    }
  }
  return stamps;
}

/** Returns the time of the latest change. A directory counts only if no file has changed, as after a removal. */
export function changedAt(before: Stamps, after: Stamps): number {
  const changed = [...after].filter(([path, time]) => before.get(path) !== time);
  const parents = new Set(changed.map(([path]) => dirname(path)));
  return Math.max(0, ...changed.filter(([path]) => !parents.has(path)).map(([, time]) => time));
}
