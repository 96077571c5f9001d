import { fstatSync, readdirSync, readlinkSync } from 'node:fs';
import { seen } from '../system/programs/open-files.ts';

/** True if standard input is a file with content, or a shell pipeline. Reads nothing. */
export function hasPipedInput(): boolean {
  const stat = seen(() => fstatSync(0), undefined);
  if (stat?.isFile()) return stat.size > 0;
  if (!stat?.isFIFO()) return false;
  // A shell closes its end of a pipeline. A program that has merely left the input open, such as sshd, holds its end.
  const folder = `/proc/${process.ppid}/fd`;
  const holdsPipe = (fd: string): boolean =>
    fd !== '0' && seen(() => readlinkSync(`${folder}/${fd}`), '') === `pipe:[${stat.ino}]`;
  return !seen(() => readdirSync(folder), []).some(holdsPipe);
}
