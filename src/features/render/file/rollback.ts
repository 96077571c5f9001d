import { rename } from 'node:fs/promises';
import { type FileState, removeIfThere, syncDirectory } from '../../../system/files/files.ts';
import type { RendererSpec } from '../spec.ts';
import { isBackupLinked, readBackup, wasCreated } from './backup.ts';
import { type BlockSpec, joinBlock, splitAtBlock } from './block.ts';
import { stage } from './stage.ts';
import { checkMounts, isMounted, swapIn } from './swap.ts';
import { isChangedSince, readTarget, type Target } from './target.ts';

/** A change whose reload or verification failed. */
export interface FailedChange {
  readonly spec: Pick<RendererSpec, 'block' | 'mode'>;
  /** The file as this render found it. After a crash, it can differ from the backup. */
  readonly known: FileState | undefined;
  readonly written: Buffer;
  /** Takes precedence over the backup. */
  readonly lastGood?: Buffer | undefined;
  readonly inPlace: boolean;
  /** The PATH for `stage`. */
  readonly path: string | undefined;
}

/**
 * `merged` means that another program has changed the file since the render. `nothing` means that no other version is
 * known, so the failed version stays.
 */
export type Rollback = 'restored' | 'merged' | 'nothing';

/**
 * Restores the last good version. The lines outside a block stay as they are now, because the backup of an interrupted
 * render can be older than those lines.
 */
export async function rollBack(target: Target, change: FailedChange): Promise<Rollback> {
  const { spec, known, written } = change;
  const now = readTarget(target);
  const good = goodVersion(target, change);
  const isEdited = spec.block !== undefined && now?.bytes.equals(written) === false;
  const bytes = restoredBytes(target, change, now?.bytes, good);
  if (good === undefined && bytes.length === 0) await removeIfThere(target.file);
  else if (now?.bytes.equals(bytes) === true && bytes.equals(written)) return 'nothing';
  else if (bytes === good && isBackupLinked(target, known) && !(await isMounted(target)))
    await rename(target.old, target.file);
  else if (now !== undefined && (change.inPlace || isEdited)) await swapIn(target, bytes, now, undefined);
  else {
    const mode = known?.stats.mode ?? spec.mode;
    const staged = await checkMounts(target, await stage(target, bytes, now, mode, change.path));
    if (!change.inPlace && isChangedSince(target, now))
      return await rollBack(target, { ...change, inPlace: true });
    await swapIn(target, bytes, now, staged);
    // The next reload must not receive the backup as the version that the service runs.
    await removeIfThere(target.old);
  }
  await syncDirectory(target.place);
  return isEdited ? 'merged' : 'restored';
}

function goodVersion(target: Target, { lastGood, known }: FailedChange): Buffer | undefined {
  return lastGood ?? readBackup(target) ?? (wasCreated(target) ? undefined : known?.bytes);
}

function restoredBytes(
  { path }: Target,
  { spec, known, written }: FailedChange,
  now: Buffer | undefined,
  good: Buffer | undefined,
): Buffer {
  const isStale = known !== undefined && good?.equals(known.bytes) !== true;
  return spec.block !== undefined && now !== undefined && (isStale || !now.equals(written))
    ? withBlock(path, now, spec.block, [good, known?.bytes])
    : (good ?? Buffer.alloc(0));
}

/** Returns `file` with the block of `good`, or with the block of `fallback` if `good` has invalid markers. */
function withBlock(
  path: string,
  file: Buffer,
  block: BlockSpec,
  [good, fallback]: readonly (Buffer | undefined)[],
): Buffer {
  const splitOf = (bytes: Buffer | undefined) => splitAtBlock(path, bytes?.toString('latin1') ?? '', block);
  let inside: string | undefined;
  try {
    inside = splitOf(good).inside;
  } catch {
    // Releases up to 0.3.0 can leave a truncated backup.
    inside = splitOf(fallback).inside;
  }
  const split = splitOf(file);
  if (block.missing !== undefined && (inside === undefined || split.inside === undefined)) return file;
  return Buffer.from(
    inside === undefined ? split.before + split.after : joinBlock(split, inside, block),
    'latin1',
  );
}
