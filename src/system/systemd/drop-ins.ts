// Compares the drop-ins of reeve.service on disk with those that the running service was started with.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../base/try-or.ts';
import { startedAt } from '../programs/processes.ts';
import { SERVICE_UNIT, unitProperties } from './systemctl.ts';
import { DROP_IN_DIRECTORY } from './unit-sandbox.ts';

/** The command that applies drop-ins without leaving the cluster. */
export const APPLY_DROP_INS = 'reeve restart -service';

/** The administrator's directories. A file in the first one hides a file of the same name in the second. */
const DIRECTORIES = [DROP_IN_DIRECTORY, `/run/systemd/system/${SERVICE_UNIT}.d`];

/** The content of drop-ins by path. Null stands for a file that this user cannot read. */
export type DropIns = Readonly<Record<string, string | null>>;

export function dropInsOnDisk(directories: readonly string[] = DIRECTORIES): DropIns {
  const paths = new Map<string, string>();
  for (const directory of directories)
    for (const name of tryOr(() => readdirSync(directory), []))
      if (/^[^.].*\.conf$/.test(name) && !paths.has(name)) paths.set(name, join(directory, name));
  return Object.fromEntries(
    [...paths.values()].sort().map((path) => [path, tryOr(() => readFileSync(path, 'utf8'), null)]),
  );
}

/**
 * Finds the drop-ins on disk that the running service was started with. systemd does not record them, so the result is
 * exact only right after the start. Later it relies on modification times. Undefined if the service is not running.
 */
export async function observeDropIns(): Promise<DropIns | undefined> {
  const unit = await unitProperties('MainPID', 'DropInPaths', 'FragmentPath', 'NeedDaemonReload');
  const started = startedAt(Number(unit.MainPID));
  if (started === undefined) return undefined;
  const loaded = unit.DropInPaths.split(' ');
  const files = Object.entries(dropInsOnDisk());
  const changedAt = (path: string): number => tryOr(() => statSync(path).mtimeMs, 0);
  // systemd does not tell which file has changed since it loaded the unit, but the newest one must be among them.
  const newest = Math.max(...[unit.FragmentPath, ...loaded, ...files.map(([path]) => path)].map(changedAt));
  const isStale = (path: string): boolean =>
    (changedAt(path) > started && changedAt(path) <= Date.now()) ||
    (unit.NeedDaemonReload === 'yes' && changedAt(path) === newest);
  return Object.fromEntries(files.filter(([path]) => loaded.includes(path) && !isStale(path)));
}

/** Lists the drop-ins whose directives differ from those in effect. */
export function pendingDropIns(inEffect: DropIns, onDisk: DropIns = dropInsOnDisk()): readonly string[] {
  return Object.entries(onDisk)
    .filter(([path, text]) => {
      const before = inEffect[path];
      if (before === undefined) return text === null || directivesOf(text) !== '';
      return before !== null && text !== null && directivesOf(before) !== directivesOf(text);
    })
    .map(([path]) => path);
}

function directivesOf(text: string): string {
  const lines = text.split('\n').map((line) => line.trim());
  return lines.filter((line) => !/^(?:$|[#;])/.test(line)).join('\n');
}

export function describePendingDropIn(path: string): { readonly text: string; readonly next: string } {
  return {
    text: `the systemd drop-in ${path} is not in effect, because the service was started without its current content`,
    next: `run '${APPLY_DROP_INS}' as root, which applies drop-ins without leaving the cluster`,
  };
}
