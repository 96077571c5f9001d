import { NO_BYTES } from '../../../src/base/bytes.ts';
import type { SnapshotStore } from '../../../src/runtime/snapshot/disk.ts';
import type { Later, SimDisk } from './disk.ts';

const FILE = 'serf.snapshot';

/** The snapshot file as one simulated process sees it. */
export class SimSnapshot implements SnapshotStore {
  readonly openError = undefined;
  readonly #disk: SimDisk;
  readonly #later: Later;
  readonly #abandoned = new AbortController();
  #calls = 0;
  #hasFailed = false;

  constructor(disk: SimDisk, later: Later) {
    this.#disk = disk;
    this.#later = later;
  }

  /** True if the disk has completed all that the process has asked for. */
  get isWritten(): boolean {
    return this.#calls === 0 && !this.#hasFailed;
  }

  /** True if a power failure would lose nothing either. */
  get isDurable(): boolean {
    return this.isWritten && this.#disk.files.get(FILE) === this.#disk.durableFiles.get(FILE);
  }

  get size(): number {
    return this.#bytes.length;
  }

  async read(take: (chunk: Uint8Array) => void): Promise<number> {
    take(this.#bytes);
    return 0;
  }

  append(bytes: Uint8Array): Promise<void> {
    return this.#call(0, () => this.#disk.writeUnsynced(FILE, Buffer.concat([this.#bytes, bytes])));
  }

  truncate(size: number): Promise<void> {
    return this.#call(0, () => this.#disk.writeUnsynced(FILE, this.#bytes.subarray(0, size)));
  }

  replace(bytes: Uint8Array): Promise<void> {
    return this.#call(this.#disk.syncMs, () => {
      this.#abandoned.signal.throwIfAborted();
      this.#disk.writeUnsynced(FILE, bytes);
      this.#hasFailed = false;
    });
  }

  sync(): Promise<void> {
    return this.#call(this.#disk.syncMs, () => this.#disk.syncFile(FILE));
  }

  async close(): Promise<void> {}

  abandon(): void {
    this.#abandoned.abort();
  }

  get #bytes(): Uint8Array {
    return this.#disk.files.get(FILE) ?? NO_BYTES;
  }

  async #call(ms: number, action: () => void): Promise<void> {
    this.#calls += 1;
    await new Promise<void>((resolve) => this.#later(ms, resolve));
    // The call counts until the process has had the chance to begin its next one.
    this.#later(0, () => {
      this.#calls -= 1;
    });
    try {
      action();
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }
}
