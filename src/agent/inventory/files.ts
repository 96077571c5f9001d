// The checksums of scripts, modules, templates and signers files.

import { constants, type Stats } from 'node:fs';
import { open, realpath, stat } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';
import { type FileRecord, HIDDEN, MISSING, SKIPPED } from '../../api/inventory.ts';
import { filesOnShares } from '../../system/files/share-mounts.ts';
import { checksum } from './checksum.ts';

const MAX_FILE_BYTES = 1024 * 1024;
/** The bits for the group and for others. A member of the group does not get the permissions of others. */
const READABLE_BY_ALL = 0o044;
const SEARCHABLE_BY_ALL = 0o011;

export interface UsedFile {
  readonly path: string;
  /** The base of a relative path. */
  readonly directory?: string | undefined;
  /** True if the file holds no secret, whatever its mode is. */
  readonly isPublic?: boolean;
}

/** Never rejects. */
export async function fileRecord(file: UsedFile, showsPrivate: boolean): Promise<FileRecord> {
  const { path, directory = '.', isPublic = false } = file;
  const joined = isAbsolute(path) ? path : `${directory}/${path}`;
  // A hung share would occupy a thread of the pool indefinitely.
  if (filesOnShares([joined]).length > 0) return { sum: SKIPPED };
  try {
    return await read(await realpath(joined), showsPrivate || isPublic);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return { sum: code === 'ENOENT' || code === 'ENOTDIR' ? MISSING : SKIPPED };
  }
}

async function read(path: string, showsPrivate: boolean): Promise<FileRecord> {
  // Opening a device may have an effect.
  if (!(await stat(path)).isFile()) return { sum: SKIPPED };
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW);
  const stats = await file.stat();
  if (!showsPrivate && !(await isReadableByAll(path, stats))) return { sum: HIDDEN };
  if (!stats.isFile() || stats.size > MAX_FILE_BYTES) return { sum: SKIPPED };
  const { buffer, bytesRead } = await file.read(Buffer.alloc(stats.size), 0, stats.size, 0);
  const bytes = buffer.subarray(0, bytesRead);
  if (bytes.includes(0)) return { sum: SKIPPED };
  return { sum: checksum(bytes), changed: Math.floor(stats.mtimeMs / 1_000) };
}

async function isReadableByAll(path: string, { mode }: Stats): Promise<boolean> {
  if ((mode & READABLE_BY_ALL) !== READABLE_BY_ALL) return false;
  for (let below = path; below !== dirname(below); below = dirname(below)) {
    if (((await stat(dirname(below))).mode & SEARCHABLE_BY_ALL) !== SEARCHABLE_BY_ALL) return false;
  }
  return true;
}
