// Detects a full disk, and keeps a file writable on it.

import { accessSync, constants, statfsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { codeOf } from '../errors.ts';
import { replaceFile, requireOwnContent } from './files.ts';
import { writeAll } from './new-file.ts';
import { locate } from './safe-path.ts';

/** How much a reserved file can grow while the disk is full. */
const RESERVE_BYTES = 16_384;
/** A file system such as XFS refuses new files while a few blocks are still free. */
const MIN_FREE_BYTES = 262_144;

export type DiskObstacle = 'full' | 'read-only';

/** Returns why no file can be created in the directory. Writes nothing. */
export function diskObstacle(directory: string): DiskObstacle | undefined {
  try {
    accessSync(directory, constants.W_OK);
    const { bavail, bsize, blocks, files, ffree } = statfsSync(directory);
    const isFull = bavail < Math.min(MIN_FREE_BYTES / bsize, blocks / 16) || (files > 0 && ffree === 0);
    return isFull ? 'full' : undefined;
  } catch (error) {
    return ['EROFS', 'EACCES', 'EPERM'].includes(codeOf(error)) ? 'read-only' : undefined;
  }
}

/**
 * Replaces a JSON file, and pads it with spaces. On a full disk, the file is overwritten in place instead, which is durable
 * but not atomic. Deleting a spare file would not help, because whatever has filled the disk would take the space.
 */
export async function writeReserved(
  path: string,
  json: Uint8Array,
  mode: number,
  signal: AbortSignal,
): Promise<void> {
  try {
    await replaceFile(path, padded(json, json.length + RESERVE_BYTES), mode, signal);
  } catch (error) {
    if (codeOf(error) !== 'ENOSPC' && codeOf(error) !== 'EDQUOT') throw error;
    await overwrite(path, json, signal).catch(() => Promise.reject(error));
  }
}

async function overwrite(path: string, json: Uint8Array, signal: AbortSignal): Promise<void> {
  const place = locate(path);
  // With a separate `fsync`, a crash could leave content that the next process trusts although it is not on disk.
  const flags = constants.O_WRONLY | constants.O_NOFOLLOW | constants.O_DSYNC;
  const file = await open(place.at(), flags).finally(() => place.close());
  try {
    const stats = await file.stat();
    requireOwnContent(place, stats);
    // The file of an earlier release has no padding, but owns the rest of its block.
    if (json.length > Math.max(stats.size, stats.blocks * 512)) throw new Error('the reserve is too small');
    signal.throwIfAborted();
    await writeAll(file, padded(json, Math.max(json.length, stats.size)));
  } finally {
    await file.close();
  }
}

function padded(json: Uint8Array, size: number): Buffer {
  return Buffer.concat([json, Buffer.alloc(size - json.length, ' ')]);
}
