import { linkSync, lstatSync, renameSync } from 'node:fs';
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
  writeNewFile,
} from '../../system/files.ts';
import { type BlockSpec, joinBlock, splitAtBlock } from './block.ts';
import { writeInPlace } from './in-place.ts';
import type { Staged } from './stage.ts';
import { isOurs, isThere, readTarget, type Target, targetError } from './target.ts';

const NOTHING = new Uint8Array(0);
/** Helpers are for the agent's user alone. */
const PRIVATE = { mode: 0o600 };

/** How the target got its new version. */
export type SwapKind = 'created' | 'replaced' | 'in-place';

/**
 * Keeps the last good version beside the target, and a mark that the new one is not verified yet. While the mark is there
 * the good version stays, however many unverified ones follow.
 */
export function keepBackup(target: Target, known: FileState | undefined): void {
  if (isOurs(target.pending)) return;
  removeIfThere(target.old);
  if (known !== undefined && !isLinked(target.file, target.old))
    writeNewFile(target.old, known.bytes, PRIVATE);
  replaceIn(target.helpers, basename(target.pending), NOTHING, PRIVATE);
}

/** Gives a file a second name; false where the file system cannot. */
function isLinked(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch {
    return false;
  }
}

/** Removes what `keepBackup` made: the new version is verified, or was taken back. */
export function removeBackup(target: Target): void {
  // In this order: an old version without a mark is a leftover. A mark without an old version means that there was no file.
  removeIfThere(target.pending);
  removeIfThere(target.old);
}

/**
 * Gives the target its new version: by renaming the staged file, or by writing over the target where that is impossible.
 *
 * @param staged undefined to write over a file that is there in any case
 */
export function swapIn(
  target: Target,
  bytes: Buffer,
  known: FileState | undefined,
  staged: Staged | undefined,
): SwapKind {
  const mayRename =
    known === undefined || (staged?.sameAttributes === true && known.stats.nlink <= linksOf(target, known));
  if (mayRename) {
    try {
      renameSync(target.staged, target.file);
      syncDirectory(target.place);
      return known === undefined ? 'created' : 'replaced';
    } catch (error) {
      if (known === undefined || !needsWritingInPlace(error)) throw targetError(target.path, error);
    }
  }
  removeIfThere(target.staged);
  unshareBackup(target, known);
  overwriteWith(target, known?.bytes ?? Buffer.alloc(0), bytes);
  return 'in-place';
}

/** Puts back the version that `keepBackup` kept. */
export function rollBack(target: Target, inPlace = false): void {
  if (!isThere(target.old)) {
    removeIfThere(target.file);
    syncDirectory(target.place);
    return;
  }
  if (!inPlace) {
    try {
      renameSync(target.old, target.file);
      syncDirectory(target.place);
      return;
    } catch (error) {
      if (!needsWritingInPlace(error)) throw targetError(target.path, error);
    }
  }
  const [now, old] = [readTarget(target), readState(target.helpers, basename(target.old))];
  if (now !== undefined && old !== undefined) overwriteWith(target, now.bytes, old.bytes);
}

/**
 * Puts back the old block alone, if others have changed the file since it was `written`: their new lines stay. False where
 * they have not.
 */
export function rollBackBlock(target: Target, written: Buffer, block: BlockSpec): boolean {
  const now = readTarget(target)?.bytes;
  if (now === undefined || now.equals(written)) return false;
  const old = readState(target.helpers, basename(target.old))?.bytes.toString('latin1') ?? '';
  const { inside } = splitAtBlock(target.path, old, block);
  const split = splitAtBlock(target.path, now.toString('latin1'), block);
  const text = inside === undefined ? split.before + split.after : joinBlock(split, inside, block);
  overwriteWith(target, now, Buffer.from(text, 'latin1'));
  return true;
}

function overwriteWith(target: Target, before: Buffer, after: Buffer): void {
  try {
    writeInPlace(target, before, after);
  } catch (error) {
    throw new CodedError(
      'ERR_RENDER_TARGET',
      `${target.path}: it cannot be replaced by renaming, and not be written in place: ${whyNotWritten(error)}`,
      { cause: error },
    );
  }
}

/**
 * The system's error, with a hint for sandboxes. A sandbox makes one file writable by a mount on it. That mount is lost when an
 * editor replaces the file, and comes back when the unit restarts.
 */
export function whyNotWritten(error: unknown): string {
  const text = messageOf(error);
  return codeOf(error) === 'EROFS'
    ? `${text}; a sandbox opens only what is there when its unit starts, and loses a file that is replaced: systemctl restart reeve`
    : text;
}

/** Turns the kept version into a copy if it is a link to the target, which is about to be overwritten. */
function unshareBackup(target: Target, known: FileState | undefined): void {
  if (known === undefined || !isSameFile(lstatSync(target.old, { throwIfNoEntry: false }), known.stats))
    return;
  removeIfThere(target.old);
  writeNewFile(target.old, known.bytes, PRIVATE);
}

/** How many links of ours the file has: its own name, and the one from `keepBackup`. */
function linksOf(target: Target, known: FileState): number {
  return isSameFile(lstatSync(target.old, { throwIfNoEntry: false }), known.stats) ? 2 : 1;
}
