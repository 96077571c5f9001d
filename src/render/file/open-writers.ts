import { closeSync, openSync, readFileSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { SAFE_READ_FLAGS } from '../../system/files.ts';
import { type OpenFile, openFiles, processIds, seen } from '../../system/open-files.ts';
import { runProgram } from '../../system/programs.ts';
import { locate } from '../../system/safe-path.ts';

/** So many processes are looked at before others have their turn. */
const SCAN_BATCH = 16;
/** The bits of a descriptor's flags that say how it may be used; 0 is reading. */
const ACCESS_MODE = 0o3;

/**
 * Asks for a lease to read, which the kernel refuses while anybody may write: a process of any user, and of any container
 * too. Node.js cannot ask, but Perl can; Debian and Ubuntu always have it. The lease is gone when Perl ends.
 */
const ASK_FOR_LEASE = 'open F, "<&=3" or exit 255; exit(fcntl(F, 1024, 0) ? 0 : $! + 0)';
/** "Resource temporarily unavailable": there is a writer. */
const EAGAIN = 11;

/** Whether another process has this file open and may write to it; undefined if that cannot be told. */
export async function isBeingWritten(path: string): Promise<boolean | undefined> {
  if (seen(() => statSync(path), undefined) === undefined) return false;
  return (await isLeaseRefused(path)) ?? ((await isSeenWriting(path)) ? true : undefined);
}

async function isLeaseRefused(path: string): Promise<boolean | undefined> {
  const file = seen(() => openNoFollow(path), undefined);
  if (file === undefined) return undefined;
  try {
    const { exit } = await runProgram({
      argv: ['perl', '-e', ASK_FOR_LEASE],
      env: { PATH: '/usr/bin:/bin' },
      descriptors: [file],
      timeoutMs: 5_000,
      keepBytes: 0,
    });
    // Somebody who wants to write while Perl has the lease ends it by a signal.
    if (exit.type === 'signal') return true;
    if (exit.type === 'error') return undefined;
    return exit.code === 0 ? false : exit.code === EAGAIN || undefined;
  } finally {
    closeSync(file);
  }
}

function openNoFollow(path: string): number {
  const place = locate(path);
  try {
    return openSync(place.at(), SAFE_READ_FLAGS);
  } finally {
    place.close();
  }
}

/** Looks through all processes: an ordinary user sees only his own, and a sandboxed root none with more rights. */
async function isSeenWriting(path: string): Promise<boolean> {
  const wanted = seen(() => statSync(path), undefined);
  if (wanted === undefined) return false;
  const isWriter = ({ at, name }: OpenFile): boolean => {
    // Looking at names first is cheap, and a file that is open keeps its own.
    if (basename(name) !== basename(path)) return false;
    const found = seen(() => statSync(at), undefined);
    return found?.ino === wanted.ino && found.dev === wanted.dev && (flagsOf(at) & ACCESS_MODE) !== 0;
  };
  for (const [index, pid] of processIds().entries()) {
    if (index % SCAN_BATCH === 0) await new Promise((resolve) => setImmediate(resolve));
    if (pid !== process.pid && openFiles(pid).some(isWriter)) return true;
  }
  return false;
}

function flagsOf(descriptor: string): number {
  const text = seen(() => readFileSync(descriptor.replace('/fd/', '/fdinfo/'), 'latin1'), '');
  return Number.parseInt(/^flags:\s*(\d+)/m.exec(text)?.[1] ?? '0', 8);
}
