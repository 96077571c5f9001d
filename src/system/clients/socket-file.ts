import { chmodSync, chownSync, closeSync, constants, fstatSync, openSync } from 'node:fs';
import { CodedError } from '../../base/errors.ts';
import { HAS_DESCRIPTOR_NAMES, O_PATH } from '../files/safe-path.ts';

/**
 * Changes the mode and group of a unix socket. Uses a descriptor, because an attacker could replace the socket with a
 * symlink to another file.
 */
export function changeSocket(
  path: string,
  { mode, gid }: { readonly mode: number; readonly gid?: number },
): void {
  const held = openSync(path, O_PATH | constants.O_NOFOLLOW);
  try {
    const stats = fstatSync(held);
    if (!stats.isSocket()) throw new CodedError('ERR_FILE_KIND', `${path} is no longer a socket`);
    const name = HAS_DESCRIPTOR_NAMES ? `/proc/self/fd/${held}` : path;
    if (gid !== undefined) chownSync(name, stats.uid, gid);
    chmodSync(name, mode);
  } finally {
    closeSync(held);
  }
}
