import type { DiskObstacle } from '../files/reserved-file.ts';

/**
 * The files in a state directory. A name is a path relative to that directory. Reads are synchronous, and writes never
 * are. Every implementation must pass test/contract/platform.ts.
 */
export interface Disk {
  /** The path of the state directory. */
  readonly path: string;
  /** Returns undefined if the file does not exist. Throws if the file cannot be read. */
  read(name: string): Uint8Array | undefined;
  /** Returns the entries of a directory, or an empty list if it does not exist. Throws if it cannot be read. */
  list(directory: string): readonly string[];
  /**
   * Replaces a file atomically and durably, and creates missing directories. After `signal` has aborted, the file is no
   * longer replaced, because another process may have taken over the directory.
   *
   * @param isReserved true for a JSON file that must stay writable on a full disk. A power cut may then tear it.
   */
  write(name: string, bytes: Uint8Array, signal: AbortSignal, isReserved?: boolean): Promise<void>;
  /** Returns why no file can be created now. Writes nothing. */
  obstacle?(): DiskObstacle | undefined;
  /** Removes a file durably. Succeeds if the file does not exist. */
  remove(name: string): Promise<void>;
  /** Makes the files at the top of the directory durable. A process may have crashed between a rename and its `fsync`. */
  sync(): Promise<void>;
  /** Renames a file or a directory, and creates the missing directories of `to`. */
  move(name: string, to: string): Promise<void>;
}
