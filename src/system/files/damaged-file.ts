import { existsSync } from 'node:fs';
import { link, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { refuseUntrustedPath } from './safe-path.ts';

/** Keeps the content of a damaged or unreadable file under a second name, which survives the file's replacement. */
export async function keepDamaged(path: string, copy: string): Promise<void> {
  if (!existsSync(path)) return;
  refuseUntrustedPath(dirname(path));
  await rm(copy, { force: true });
  // A hard link leaves the intact records in place, but is not possible for a directory or another user's file.
  await link(path, copy).catch(() => rename(path, copy));
}
