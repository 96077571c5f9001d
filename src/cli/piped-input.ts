import { fstatSync, readdirSync, readlinkSync } from 'node:fs';
import { tryOr } from '../base/try-or.ts';

/** True if standard input is a file with content, or a shell pipeline. Reads nothing. */
export function hasPipedInput(): boolean {
  const stat = tryOr(() => fstatSync(0), undefined);
  if (stat?.isFile()) return stat.size > 0;
  if (!stat?.isFIFO()) return false;
  // A shell closes its end of a pipeline. A program that has merely left the input open, such as sshd, holds its end.
  const folder = `/proc/${process.ppid}/fd`;
  const holdsPipe = (fd: string): boolean =>
    fd !== '0' && tryOr(() => readlinkSync(`${folder}/${fd}`), '') === `pipe:[${stat.ino}]`;
  // A parent whose files are unreadable, such as sshd or cron, is not this user's shell.
  return tryOr(() => !readdirSync(folder).some(holdsPipe), false);
}
