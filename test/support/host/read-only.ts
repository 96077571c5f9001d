import { spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { has } from '../machine.ts';

/** Directories that even this process cannot write in: root is stopped by the flag of chattr(1), others by the mode. */

/** Takes the right to write in a directory away, or gives it back; false where this machine cannot. */
export function setWritable(directory: string, writable: boolean): boolean {
  if (!has('root')) {
    chmodSync(directory, writable ? 0o755 : 0o555);
    return true;
  }
  return spawnSync('chattr', [writable ? '-i' : '+i', directory]).status === 0;
}
