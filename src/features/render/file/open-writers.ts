import { closeSync, openSync, readFileSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { tryOr } from '../../../base/try-or.ts';
import { SAFE_READ_FLAGS } from '../../../system/files/files.ts';
import { locate } from '../../../system/files/safe-path.ts';
import { type OpenFile, openFiles, processIds } from '../../../system/programs/open-files.ts';
import { runProgram } from '../../../system/programs/run-program.ts';

/** The number of processes scanned before yielding to the event loop. */
const SCAN_BATCH = 16;
/** The access mode bits of a descriptor's flags; 0 is read-only. */
const ACCESS_MODE = 0o3;

/**
 * A Perl script that requests a read lease to test whether a file is open for writing. The kernel refuses the lease
 * while any process has the file open for writing, regardless of the process's user or container. The script uses Perl
 * because Node.js cannot request leases, and because Debian and Ubuntu always include Perl. The lease is released when
 * Perl exits.
 */
const ASK_FOR_LEASE = 'open F, "<&=3" or exit 255; exit(fcntl(F, 1024, 0) ? 0 : $! + 0)';
/** The kernel refuses the lease with this errno if a process has the file open for writing. */
const EAGAIN = 11;

/** Whether another process has this file open for writing; undefined if that cannot be determined. */
export async function isBeingWritten(path: string): Promise<boolean | undefined> {
  if (tryOr(() => statSync(path), undefined) === undefined) return false;
  return (await isLeaseRefused(path)) ?? ((await isSeenWriting(path)) ? true : undefined);
}

async function isLeaseRefused(path: string): Promise<boolean | undefined> {
  const file = tryOr(() => openNoFollow(path), undefined);
  if (file === undefined) return undefined;
  try {
    const { exit } = await runProgram({
      argv: ['perl', '-e', ASK_FOR_LEASE],
      env: { PATH: '/usr/bin:/bin' },
      descriptors: [file],
      timeoutMs: 5_000,
      keepBytes: 0,
    });
    // If a process opens the file for writing while Perl holds the lease, a signal kills Perl.
    if (exit.type === 'signal') return true;
    if (exit.type === 'error') return undefined;
    return exit.code === 0 ? false : exit.code === EAGAIN || undefined;
  } finally {
    closeSync(file);
  }
}

function openNoFollow(path: string): number {
  using place = locate(path);
  return openSync(place.at(), SAFE_READ_FLAGS);
}

/**
 * Searches all visible processes for a process that has the file open for writing. Processes of other users and more
 * privileged processes may not be visible.
 */
async function isSeenWriting(path: string): Promise<boolean> {
  const wanted = tryOr(() => statSync(path), undefined);
  if (wanted === undefined) return false;
  const isWriter = ({ at, name }: OpenFile): boolean => {
    // Compare file names first, because this comparison is cheap and rules out most open files.
    if (basename(name) !== basename(path)) return false;
    const found = tryOr(() => statSync(at), undefined);
    return found?.ino === wanted.ino && found.dev === wanted.dev && (flagsOf(at) & ACCESS_MODE) !== 0;
  };
  for (const [index, pid] of processIds().entries()) {
    if (index % SCAN_BATCH === 0) await new Promise((resolve) => setImmediate(resolve));
    if (pid !== process.pid && openFiles(pid).some(isWriter)) return true;
  }
  return false;
}

function flagsOf(descriptor: string): number {
  const text = tryOr(() => readFileSync(descriptor.replace('/fd/', '/fdinfo/'), 'latin1'), '');
  return Number.parseInt(/^flags:\s*(\d+)/m.exec(text)?.[1] ?? '0', 8);
}
