import { lstatSync } from 'node:fs';
import { link, rename } from 'node:fs/promises';
import { basename } from 'node:path';
import { CodedError, messageOf } from '../../base/errors.ts';
import { codeOf } from '../../system/errors.ts';
import {
  type FileState,
  isSameFile,
  needsWritingInPlace,
  readState,
  removeIfThere,
  replaceIn,
  syncDirectory,
} from '../../system/files.ts';
import { writeNewFile } from '../../system/new-file.ts';
import { type BlockSpec, joinBlock, splitAtBlock } from './block.ts';
import { writeInPlace } from './in-place.ts';
import type { Staged } from './stage.ts';
import { isThere, readTarget, type Target, targetError } from './target.ts';

const NOTHING = new Uint8Array(0);
/** Only the agent's user may access helper files. */
const PRIVATE = { mode: 0o600 };

/** How the new version of the target file was installed. */
export type SwapKind = 'created' | 'replaced' | 'in-place';

/**
 * Saves a backup of the last good version next to the target. Also creates a marker file, which shows that the new
 * version is not yet verified. While the marker exists, later unverified versions must not replace the backup.
 */
export async function keepBackup(target: Target, known: FileState | undefined): Promise<void> {
  await removeIfThere(target.old);
  if (known !== undefined && !(await isLinked(target.file, target.old)))
    await writeNewFile(target.old, known.bytes, PRIVATE);
  await replaceIn(target.helpers, basename(target.pending), NOTHING, PRIVATE);
}

/** Creates a hard link. Returns false if the link cannot be created. */
async function isLinked(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch {
    return false;
  }
}

/** Removes the files that `keepBackup` created. Called after the new version was verified or rolled back. */
export async function removeBackup(target: Target): Promise<void> {
  // Remove the marker first. A marker without a backup would mean that the target did not exist before.
  await removeIfThere(target.pending);
  await removeIfThere(target.old);
}

/**
 * Installs the new version by renaming the staged file, or by overwriting the target if renaming is impossible.
 *
 * @param staged undefined to always overwrite an existing file in place
 */
export async function swapIn(
  target: Target,
  bytes: Buffer,
  known: FileState | undefined,
  staged: Staged | undefined,
): Promise<SwapKind> {
  const mayRename =
    known === undefined || (staged?.sameAttributes === true && known.stats.nlink <= linksOf(target, known));
  if (mayRename) {
    try {
      await rename(target.staged, target.file);
      await syncDirectory(target.place);
      return known === undefined ? 'created' : 'replaced';
    } catch (error) {
      if (known === undefined || !needsWritingInPlace(error)) throw targetError(target.path, error);
    }
  }
  await removeIfThere(target.staged);
  await unshareBackup(target, known);
  await overwriteWith(target, known?.bytes ?? Buffer.alloc(0), bytes);
  return 'in-place';
}

/** Restores the version that `keepBackup` saved. */
export async function rollBack(target: Target, inPlace = false): Promise<void> {
  if (!isThere(target.old)) {
    await removeIfThere(target.file);
    await syncDirectory(target.place);
    return;
  }
  if (!inPlace) {
    try {
      await rename(target.old, target.file);
      await syncDirectory(target.place);
      return;
    } catch (error) {
      if (!needsWritingInPlace(error)) throw targetError(target.path, error);
    }
  }
  const [now, old] = [readTarget(target), readState(target.helpers, basename(target.old))];
  if (now !== undefined && old !== undefined) await overwriteWith(target, now.bytes, old.bytes);
}

/**
 * Rolls back only the managed block if other programs have changed the file since reeve wrote `written`. The lines that
 * those programs added are preserved. Returns false if no other program has changed the file.
 */
export async function rollBackBlock(target: Target, written: Buffer, block: BlockSpec): Promise<boolean> {
  const now = readTarget(target)?.bytes;
  if (now === undefined || now.equals(written)) return false;
  const old = readState(target.helpers, basename(target.old))?.bytes.toString('latin1') ?? '';
  const { inside } = splitAtBlock(target.path, old, block);
  const split = splitAtBlock(target.path, now.toString('latin1'), block);
  const text = inside === undefined ? split.before + split.after : joinBlock(split, inside, block);
  await overwriteWith(target, now, Buffer.from(text, 'latin1'));
  return true;
}

async function overwriteWith(target: Target, before: Buffer, after: Buffer): Promise<void> {
  try {
    await writeInPlace(target, before, after);
  } catch (error) {
    throw new CodedError(
      'ERR_RENDER_TARGET',
      `${target.path}: the file can be neither replaced by renaming nor written in place: ${whyNotWritten(error)}`,
      { cause: error },
    );
  }
}

/**
 * Describes a write error, with a hint for systemd sandboxes. A sandbox makes a single file writable by mounting that
 * file. If an editor replaces the file, the mount is lost until the agent has restored it.
 */
export function whyNotWritten(error: unknown): string {
  const text = messageOf(error);
  return codeOf(error) === 'EROFS'
    ? `${text}; the systemd sandbox cannot write a file that was created or replaced after the unit started until the file is mounted again; if this error persists, check that ReadWritePaths lists the file, and run reeve restart -service`
    : text;
}

/**
 * Replaces the backup with a copy if the backup is a hard link to the target. Overwriting the target in place would
 * otherwise change the backup too.
 */
async function unshareBackup(target: Target, known: FileState | undefined): Promise<void> {
  if (known === undefined || !isSameFile(lstatSync(target.old, { throwIfNoEntry: false }), known.stats))
    return;
  await removeIfThere(target.old);
  await writeNewFile(target.old, known.bytes, PRIVATE);
}

/**
 * Returns the expected number of hard links to the target. The count includes the file's own name and the backup link
 * that `keepBackup` creates.
 */
function linksOf(target: Target, known: FileState): number {
  return isSameFile(lstatSync(target.old, { throwIfNoEntry: false }), known.stats) ? 2 : 1;
}
