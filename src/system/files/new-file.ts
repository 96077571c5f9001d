// Creates new files, such as the temporary file that replaces another.

import { randomUUID } from 'node:crypto';
import { constants, fstatSync } from 'node:fs';
import { type FileHandle, open, readdir, unlink } from 'node:fs/promises';
import { codeOf } from '../errors.ts';
import type { PinnedPath } from './safe-path.ts';
import { keepLabel } from './selinux.ts';

/** Only the owner may read the agent's files, because the files may contain keys. */
export const PRIVATE_MODE = 0o600;

export interface Attributes {
  readonly mode: number;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
  /** The file whose SELinux label the new file gets. */
  readonly labelFrom?: string;
}

/** The name of a temporary file. The group is the writer's PID. */
const TEMPORARY_NAME = /^\.reeve-(\d+)-[0-9a-f-]{36}\.tmp$/;

/** The cleanup of each directory that this process has written to. */
const cleanups = new Map<string, Promise<void>>();

/** Returns an unused path for a temporary file next to `place`. */
export async function temporaryPath(place: PinnedPath): Promise<string> {
  await removeLeftovers(place);
  return place.at(`.reeve-${process.pid}-${randomUUID()}.tmp`);
}

/** Removes the temporary files that crashed processes left. Runs before this process first writes to a directory. */
function removeLeftovers(place: PinnedPath): Promise<void> {
  const clean = async (): Promise<void> => {
    for (const name of await readdir(place.at('.'))) {
      const pid = Number(TEMPORARY_NAME.exec(name)?.[1]);
      // `reeve restart` keeps the PID, and so does a container.
      const isLeft = pid === process.pid || (pid > 0 && hasExited(pid));
      if (isLeft) await unlink(place.at(name));
    }
  };
  return cleanups.getOrInsertComputed(place.directory, () => clean().catch(() => undefined));
}

function hasExited(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch (error) {
    return codeOf(error) !== 'EPERM';
  }
}

/** Creates a file durably. Rejects if anything exists at the path, including a symlink. */
export async function writeNewFile(
  at: string,
  bytes: Uint8Array,
  { mode, uid, gid, labelFrom }: Attributes,
): Promise<void> {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
  const file = await open(at, flags, PRIVATE_MODE);
  try {
    await writeAll(file, bytes);
    if (labelFrom !== undefined) await keepLabel(labelFrom, file);
    if (uid !== undefined && gid !== undefined) await setOwner(file, uid, gid);
    await file.chmod(mode);
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Sets a file's owner if the agent is permitted to do so. An unprivileged agent lacks that permission, but such an
 * agent usually owns the old file anyway.
 */
async function setOwner(file: FileHandle, uid: number, gid: number): Promise<void> {
  const made = fstatSync(file.fd);
  if (made.uid === uid && made.gid === gid) return;
  try {
    await file.chown(uid, gid);
  } catch (error) {
    if (codeOf(error) !== 'EPERM') throw error;
  }
}

/** Writes every byte from the start of the file. A single write call may succeed after writing only some bytes. */
export async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    const { bytesWritten } = await file.write(bytes, at, bytes.length - at, at);
    if (bytesWritten === 0) throw Object.assign(new Error('nothing was written'), { code: 'ENOSPC' });
    at += bytesWritten;
  }
}
