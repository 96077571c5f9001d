import { spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { has } from '../machine.ts';

/** Makes directories read-only for this process. Uses the immutable flag of chattr(1) for root, and the mode for other users. */

/** Revokes or restores write access to a directory. Returns false if this machine does not support the change. */
export function setWritable(directory: string, writable: boolean): boolean {
  if (!has('root')) {
    chmodSync(directory, writable ? 0o755 : 0o555);
    return true;
  }
  return spawnSync('chattr', [writable ? '-i' : '+i', directory]).status === 0;
}
