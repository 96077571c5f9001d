import { readdirSync, readlinkSync } from 'node:fs';

/** What processes have open, as far as it can be seen: an ordinary user sees only his own, and only Linux tells at all. */

/** Other users' processes are looked at too, but not without end. */
const MAX_PROCESSES = 4096;

export interface OpenFile {
  /** Its descriptor under `/proc`. */
  readonly at: string;
  /** A path, or what the kernel calls it, such as `socket:[4711]`. */
  readonly name: string;
}

export function processIds(): readonly number[] {
  const names = seen(() => readdirSync('/proc'), []).filter((name) => /^\d+$/.test(name));
  return names.slice(0, MAX_PROCESSES).map(Number);
}

export function openFiles(pid: number): readonly OpenFile[] {
  const directory = `/proc/${pid}/fd`;
  return seen(() => readdirSync(directory), []).map((descriptor) => {
    const at = `${directory}/${descriptor}`;
    return { at, name: seen(() => readlinkSync(at), '') };
  });
}

/** Processes of other users show less, and any of them may be gone meanwhile. */
export function seen<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}
