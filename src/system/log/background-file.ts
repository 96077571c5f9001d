import { ownBuffer } from '../../base/bytes.ts';
import { within } from '../timers.ts';

/** Maximum bytes buffered for a slow or full disk. Further lines are dropped, so that logging cannot exhaust memory. */
const MAX_BACKLOG_BYTES = 1 << 20;
/** How long a stopping agent waits for its output to be written. */
export const MAX_FLUSH_MS = 2_000;

/** Writes lines to an open file without blocking. After a failure, such as a full disk, the next line starts a retry. */
export class BackgroundFile {
  readonly #write: (bytes: Uint8Array) => Promise<number>;
  #queue: Buffer[] = [];
  /** The size of the queue and of the write in progress. */
  #backlogBytes = 0;
  #writing: Promise<void> | undefined;

  /** @param write resolves to the number of bytes written */
  constructor(write: (bytes: Uint8Array) => Promise<number>) {
    this.#write = write;
  }

  /** Queues `text` and a newline. Returns false if the line was dropped. */
  line(text: string): boolean {
    const fits = this.#backlogBytes <= MAX_BACKLOG_BYTES;
    if (fits) {
      const bytes = ownBuffer(`${text}\n`);
      this.#queue.push(bytes);
      this.#backlogBytes += bytes.length;
    }
    this.#writing ??= this.#drain();
    return fits;
  }

  async flush(): Promise<void> {
    if (this.#backlogBytes === 0) return;
    this.#writing ??= this.#drain();
    await within(MAX_FLUSH_MS, this.#writing);
  }

  /** Removes and returns the lines whose write has not begun. */
  takeQueued(): Buffer {
    const bytes = Buffer.concat(this.#queue.splice(0));
    this.#backlogBytes -= bytes.length;
    return bytes;
  }

  async #drain(): Promise<void> {
    // Batches the lines of one task.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const bytes = this.#queue.length === 1 ? (this.#queue[0] as Buffer) : Buffer.concat(this.#queue);
      this.#queue = [];
      const written = await this.#write(bytes).catch(() => 0);
      this.#backlogBytes -= written;
      if (written < bytes.length) this.#queue.unshift(bytes.subarray(written));
      if (written === 0) break;
    }
    this.#writing = undefined;
  }
}
