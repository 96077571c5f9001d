import { lstatSync } from 'node:fs';
import { link } from 'node:fs/promises';
import { basename } from 'node:path';
import {
  type FileState,
  isSameFile,
  readState,
  removeIfThere,
  replaceIn,
} from '../../../system/files/files.ts';
import { isOurs, isThere, MAX_FILE_BYTES, type Target } from './target.ts';

/** Only the agent's user may access helper files. */
const PRIVATE = { mode: 0o600 };

/**
 * The content of the marker if the target did not exist; otherwise the marker is empty. A missing backup does not prove
 * that the target is new, because a rollback moves the backup away.
 */
const CREATED = 'created\n';

/**
 * Saves a backup of the last good version, and creates the marker that shows that the new version is not yet verified.
 * The backup of an interrupted render is kept, because the current version may never have worked.
 */
export async function keepBackup(target: Target, known: FileState | undefined): Promise<void> {
  if (isOurs(target.pending) && (isThere(target.old) || wasCreated(target))) return;
  await removeIfThere(target.old);
  if (known !== undefined) await link(target.file, target.old).catch(() => writeBackup(target, known.bytes));
  const marker = Buffer.from(known === undefined ? CREATED : '');
  await replaceIn(target.helpers, basename(target.pending), marker, PRIVATE);
}

/** True if the target did not exist before the unverified version. */
export function wasCreated({ helpers, pending }: Target): boolean {
  return readState(helpers, basename(pending))?.bytes.toString() === CREATED;
}

export function readBackup({ helpers, old }: Target): Buffer | undefined {
  return readState(helpers, basename(old), MAX_FILE_BYTES)?.bytes;
}

/** Removes the files that `keepBackup` created. Called after the new version was verified or rolled back. */
export async function removeBackup(target: Target): Promise<void> {
  await removeIfThere(target.pending);
  await removeIfThere(target.old);
}

/** True if the backup is a hard link to this version of the target. */
export function isBackupLinked(target: Target, known: FileState | undefined): boolean {
  return known !== undefined && isSameFile(lstatSync(target.old, { throwIfNoEntry: false }), known.stats);
}

/** Replaces a hard-linked backup with a copy, because overwriting the target in place would change the backup too. */
export async function unshareBackup(target: Target, known: FileState | undefined): Promise<void> {
  // On overlayfs, two links to one file can have different inode numbers, so the content decides.
  const hasLinks = (lstatSync(target.old, { throwIfNoEntry: false })?.nlink ?? 1) > 1;
  if (known !== undefined && hasLinks && readBackup(target)?.equals(known.bytes))
    await writeBackup(target, known.bytes);
}

export function writeBackup({ helpers, old }: Target, bytes: Buffer): Promise<void> {
  return replaceIn(helpers, basename(old), bytes, PRIVATE);
}

/** True if the backup has the same `server` lines as this version of the target. */
export function hasSameServers(target: Target, known: FileState | undefined): boolean {
  const servers = (bytes: Buffer | undefined): string | undefined =>
    bytes
      ?.toString('latin1')
      .match(/^[ \t]*server[ \t].*/gm)
      ?.join('\n');
  const current = servers(known?.bytes);
  return current !== undefined && current === servers(readBackup(target));
}
