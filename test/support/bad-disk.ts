import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MountSpace, NO_MOUNTS } from './host/mounts.ts';

/**
 * A state directory for a real agent, which a test can make slow, full or read-only while the agent runs:
 *
 *     describe.skipIf(skipsBadDisk('a full disk'))(…)
 *     const disk = await BadDisk.open(folderOfTest());
 *     onTestFinished(() => disk.close());
 *     await startReeve({ name, ip, within: disk.within, args: [`-state-dir=${disk.path}`] });
 */

const DISK_SIZE = '16m';
const FILL_CHUNK = Buffer.alloc(1 << 20);

function failureOf(what: string, [program = '', ...words]: readonly string[]): string | undefined {
  return spawnSync(program, words).status === 0 ? undefined : what;
}

/** Why a `BadDisk` cannot be created here, or undefined if it can. */
export const NO_BAD_DISK: string | undefined =
  NO_MOUNTS ??
  failureOf('gcc is not installed', ['gcc', '--version']) ??
  failureOf('chattr +i does not work on a tmpfs', [
    ...['unshare', '--mount', 'sh', '-ec'],
    'mount -t tmpfs tmpfs /mnt; chattr +i /mnt',
  ]);

/** Returns true, and prints the reason, if the test called `title` cannot run here. */
export function skipsBadDisk(title: string): boolean {
  if (NO_BAD_DISK !== undefined) console.warn(`Skipped: ${title} (${NO_BAD_DISK})`);
  return NO_BAD_DISK !== undefined;
}

export class BadDisk {
  /** The directory as the agent sees it. It is a tmpfs in a private mount namespace. */
  readonly path: string;
  /** The directory as the test sees it. */
  readonly seen: string;
  /** The command prefix that runs a program on this disk. */
  readonly within: readonly string[];
  readonly #space: MountSpace;
  readonly #controlFile: string;
  /** `struct control` in fault-library.c. */
  readonly #control = new Int32Array(2);

  /** Creates the disk as `folder`/state. Each disk needs its own folder. */
  static async open(folder: string): Promise<BadDisk> {
    const path = join(folder, 'state');
    mkdirSync(path, { recursive: true, mode: 0o700 });
    const source = join(import.meta.dirname, 'fault-library.c');
    execFileSync('gcc', ['-shared', '-fPIC', '-o', join(folder, 'faults.so'), source, '-ldl']);
    const space = await MountSpace.open(`mount -t tmpfs -o size=${DISK_SIZE},mode=700 tmpfs '${path}'`);
    return new BadDisk(folder, space);
  }

  private constructor(folder: string, space: MountSpace) {
    this.#space = space;
    this.#controlFile = join(folder, 'faults.control');
    writeFileSync(this.#controlFile, this.#control);
    this.path = join(folder, 'state');
    this.seen = space.seen(this.path);
    const variables = [`LD_PRELOAD=${join(folder, 'faults.so')}`, `FAULT_CONTROL_FILE=${this.#controlFile}`];
    this.within = [...space.entering, 'env', ...variables];
  }

  /** Delays every `fsync` of the agent, including those outside this directory. 0 also ends the delays in progress. */
  setSyncDelay(ms: number): void {
    this.#setControl(0, ms);
  }

  /** Steps the agent's wall clock to this distance from the real time. Its monotonic clock is not affected. */
  setClockOffset(seconds: number): void {
    this.#setControl(1, seconds);
  }

  /** While the disk is full, a write that needs a new block fails with ENOSPC. */
  setFull(isFull: boolean): void {
    const filler = join(this.seen, '.filler');
    if (!isFull) rmSync(filler, { force: true });
    try {
      while (isFull) writeFileSync(filler, FILL_CHUNK, { flag: 'a' });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }

  /**
   * While the disk is read-only, creating, opening for writing, renaming and removing fail with EPERM. Files that are
   * already open stay writable. A remount is not an option, because the kernel refuses it while such files exist.
   */
  setReadOnly(isReadOnly: boolean): void {
    // The exit code is ignored, because chattr fails on sockets and on temporary files that have just been renamed.
    spawnSync('chattr', ['-R', isReadOnly ? '+i' : '-i', this.seen]);
  }

  erase(): void {
    this.setReadOnly(false);
    for (const name of readdirSync(this.seen)) rmSync(join(this.seen, name), { recursive: true });
  }

  close(): void {
    this.#space.close();
  }

  #setControl(index: number, value: number): void {
    this.#control[index] = value;
    // The agent has mapped the file, so it must not be truncated.
    writeFileSync(this.#controlFile, this.#control, { flag: 'r+' });
  }
}
