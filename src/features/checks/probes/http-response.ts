import { OutputTail } from '../../../system/programs/outputs.ts';
import { OUTPUT_BYTES } from './network.ts';

/** Maximum length of a line in the response. Longer lines are truncated. */
const MAX_LINE_BYTES = 65_536;
const LF = 0x0a;
const STATUS_LINE = /^HTTP\/\d(?:\.\d)?\s+(\d{3})(?!\d)/i;

/**
 * Reads one HTTP/1.x response incrementally. The reader is lenient: only the status line has to be valid. The Node.js
 * parser is not used, because it rejects some responses that curl accepts, such as responses from shell scripts. That
 * parser also does not report the status of a rejected response.
 */
export class ResponseReader {
  /** The final status; interim (1xx) responses are skipped. */
  status: number | undefined;
  /** The first `Location` header of the final response. */
  location: string | undefined;
  readonly body = new OutputTail(OUTPUT_BYTES);
  #state: 'status' | 'headers' | 'chunk-size' | 'body' | 'complete' | 'invalid' = 'status';
  #line: Buffer = Buffer.alloc(0);
  #isChunked = false;
  /** The number of bytes that remain to be read in the body or in the current chunk. */
  #remaining = Number.POSITIVE_INFINITY;

  get hasHeaders(): boolean {
    return this.status !== undefined && this.#state !== 'headers';
  }

  /** True if no more input is needed, because the response is complete or is not HTTP. */
  get isDone(): boolean {
    return this.#state === 'complete' || this.#state === 'invalid';
  }

  push(bytes: Buffer): void {
    let rest = bytes;
    while (rest.length > 0 && !this.isDone) {
      rest = rest.subarray(this.#state === 'body' ? this.#readBody(rest) : this.#readLine(rest));
    }
  }

  /** Processes a last line that has no line ending. Call this when the connection has closed. */
  end(): void {
    if (this.#line.length > 0) this.#endLine();
  }

  /** Reads part of the response body and returns the number of bytes consumed. */
  #readBody(bytes: Buffer): number {
    const part = bytes.subarray(0, Math.min(bytes.length, this.#remaining));
    this.body.push(part);
    this.#remaining -= part.length;
    if (this.#remaining === 0) this.#state = this.#isChunked ? 'chunk-size' : 'complete';
    return part.length;
  }

  /** Reads up to the end of the current line and returns the number of bytes consumed. */
  #readLine(bytes: Buffer): number {
    const end = bytes.indexOf(LF);
    const length = end < 0 ? bytes.length : end + 1;
    const kept = Math.min(length, MAX_LINE_BYTES - this.#line.length);
    if (kept > 0) this.#line = Buffer.concat([this.#line, bytes.subarray(0, kept)]);
    if (end >= 0) this.#endLine();
    return length;
  }

  #endLine(): void {
    const line = this.#line.toString('utf8').trim();
    this.#line = Buffer.alloc(0);
    if (this.#state === 'headers') this.#header(line);
    else if (line === '') return;
    else if (this.#state === 'status') this.#statusLine(line);
    else this.#expect(Number.parseInt(line, 16));
  }

  #statusLine(line: string): void {
    const status = Number(STATUS_LINE.exec(line)?.[1]);
    if (Number.isNaN(status)) {
      this.body.push(Buffer.from(line));
      this.#state = 'invalid';
      return;
    }
    // A 1xx status is followed by the final response. The exception is 101 Switching Protocols, which is itself final.
    const isInterim = status >= 100 && status < 200 && status !== 101;
    if (!isInterim) this.status = status;
    this.#state = 'headers';
  }

  #header(line: string): void {
    if (this.status === undefined) {
      if (line === '') this.#state = 'status';
    } else if (line === '') {
      if (this.#isChunked) this.#state = 'chunk-size';
      else this.#expect(this.#remaining);
    } else {
      const [, name = '', value = ''] = /^([\w-]+)\s*:\s*(.*)/s.exec(line) ?? [];
      const key = name.toLowerCase();
      if (key === 'location' && value !== '') this.location ??= value;
      if (key === 'transfer-encoding') this.#isChunked = /chunked/i.test(value);
      if (key === 'content-length' && /^\d+$/.test(value)) this.#remaining = Number(value);
    }
  }

  /** Prepares to read a body or chunk of `length` bytes. A zero or malformed length ends the response. */
  #expect(length: number): void {
    this.#remaining = length;
    this.#state = length > 0 ? 'body' : 'complete';
  }
}
