// Reads reeve.service from disk. Unlike `systemctl show`, this describes the next start, and works without systemd.

import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { tryOr } from '../../base/try-or.ts';
import { dropInsOnDisk } from './drop-ins.ts';
import { SERVICE_UNIT } from './systemctl.ts';

/** In order of precedence. */
const DIRECTORIES = ['/etc', '/run', '/usr/local/lib', '/usr/lib', '/lib'].map(
  (root) => `${root}/systemd/system`,
);

export interface UnitFile {
  readonly path: string;
  readonly text: string;
}

/** Returns undefined if the unit is not installed. */
export function readUnit(): UnitFile | undefined {
  const path = DIRECTORIES.map((directory) => `${directory}/${SERVICE_UNIT}`).find(existsSync);
  return path === undefined ? undefined : { path, text: tryOr(() => readFileSync(path, 'utf8'), '') };
}

/** Includes the drop-ins that apply to every service. */
export function readDropIns(): UnitFile[] {
  const directories = [SERVICE_UNIT, 'service'].flatMap((name) =>
    DIRECTORIES.map((each) => `${each}/${name}.d`),
  );
  return Object.entries(dropInsOnDisk(directories)).map(([path, text]) => ({ path, text: text ?? '' }));
}

/** Joins a unit and its drop-ins in the order in which systemd applies them. */
export function mergedUnit(unit: string, dropIns: readonly UnitFile[]): string {
  const sorted = [...dropIns].sort((a, b) => (basename(a.path) < basename(b.path) ? -1 : 1));
  return [unit, ...sorted.map(({ text }) => text)].join('\n');
}
