import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Why private mounts cannot be created on this machine, or undefined if they can. */
export const NO_MOUNTS: string | undefined = (() => {
  const tried = spawnSync('unshare', ['--mount', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt'], {
    encoding: 'utf8',
  });
  if (tried.status === 0) return undefined;
  return `no private mounts: ${tried.error?.message ?? tried.stderr.trim()}`;
})();

/** Exceeds the capacity of every small disk that a test creates. */
const DISK_BYTES = 1 << 20;

/**
 * A private mount namespace. Its mounts are visible to the programs started in it, and through `seen` paths.
 */
export class MountSpace {
  readonly #holder: ChildProcess;
  readonly #pid: number;

  /**
   * Runs a shell script in a new namespace, which exists until `close` is called or this process exits.
   * Rejects with the script's output if the script fails.
   */
  static async open(script: string): Promise<MountSpace> {
    const holder = spawn('unshare', ['--mount', 'sh', '-ec', `${script}\necho ready\nexec cat`], {
      stdio: 'pipe',
    });
    const [output] = (await Promise.race([once(holder.stdout, 'data'), once(holder.stderr, 'data')])) as [
      Buffer,
    ];
    if (output.toString() === 'ready\n') return new MountSpace(holder, holder.pid ?? -1);
    holder.kill('SIGKILL');
    throw new Error(`no mount namespace: ${output.toString()}`);
  }

  private constructor(holder: ChildProcess, pid: number) {
    this.#holder = holder;
    this.#pid = pid;
  }

  /** The command prefix that runs a program in this namespace. */
  get entering(): readonly string[] {
    return ['nsenter', `--mount=/proc/${this.#pid}/ns/mnt`, '--'];
  }

  /** Translates a path in the namespace to a path that works outside it. */
  seen(path: string): string {
    return join(`/proc/${this.#pid}/root`, path);
  }

  /** Fills the small disk mounted at `folder` with one file. Resolves to a function that frees the space. */
  async fill(folder: string): Promise<() => Promise<void>> {
    const filler = join(this.seen(folder), 'filler');
    await writeFile(filler, Buffer.alloc(DISK_BYTES)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOSPC') throw error;
    });
    return () => rm(filler);
  }

  close(): void {
    this.#holder.kill('SIGKILL');
  }
}
