import { copyBytes, textOfBytes } from './bytes.ts';

const NEWLINE = 0x0a;

/**
 * Splits bytes into lines, which end only at a line feed. The reader ignores NUL bytes, which a host crash can leave in
 * a file. The reader also skips overlong lines and an unterminated last line.
 */
export class LineReader {
  readonly #maxBytes: number;
  readonly #take: (line: string) => void;
  readonly #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  #completeBytes = 0;
  #tooLong = 0;

  /** Lines of `maxBytes` or more, including the newline, are skipped. */
  constructor(maxBytes: number, take: (line: string) => void) {
    this.#maxBytes = maxBytes;
    this.#take = take;
  }

  get completeBytes(): number {
    return this.#completeBytes;
  }

  /** The number of lines skipped because they were too long. */
  get tooLong(): number {
    return this.#tooLong;
  }

  /** The length of the line that has not ended yet. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Reads the next chunk. The caller may reuse the buffer afterwards. */
  push(chunk: Uint8Array): void {
    let start = 0;
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      this.#keep(chunk, start, end);
      this.#finish();
      start = end + 1;
    }
    this.#keep(chunk, start, chunk.length);
  }

  #keep(chunk: Uint8Array, from: number, to: number): void {
    this.#pendingBytes += to - from;
    if (this.#pendingBytes < this.#maxBytes) this.#pending.push(copyBytes(chunk, from, to));
    else this.#pending.length = 0;
  }

  #finish(): void {
    const bytes = Buffer.concat(this.#pending.splice(0));
    const tooLong = this.#pendingBytes >= this.#maxBytes;
    this.#completeBytes += this.#pendingBytes + 1;
    this.#pendingBytes = 0;
    if (tooLong) this.#tooLong += 1;
    else this.#take(textOfBytes(bytes.includes(0) ? bytes.filter((byte) => byte !== 0) : bytes));
  }
}
