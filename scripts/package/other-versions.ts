import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** The outputs whose names include a version, and which a later build therefore does not overwrite. */
const VERSIONED = /^reeve[_-](\d+\.\d+\.\d+)(?:_[a-z\d]+\.deb|-1\.\w+\.rpm|\.tgz)$/;

/** Removes the packages of other versions, which `reeve_*.deb` would match too. Returns their paths. */
export function removeOtherVersions(folder: string, version: string): string[] {
  const paths = readdirSync(folder)
    .filter((name) => (VERSIONED.exec(name)?.[1] ?? version) !== version)
    .map((name) => join(folder, name));
  for (const path of paths) rmSync(path);
  return paths;
}
