import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { joinBytes } from '../../base/bytes.ts';
import { codeOf } from '../errors.ts';
import { sleep } from '../timers.ts';
import { textOfFile } from './utf8.ts';

/** How long to wait for more data when the file is a pipe. */
const PIPE_TIMEOUT_MS = 1_000;
const PIPE_POLL_MS = 20;

const CHUNK_BYTES = 64 * 1024;

/** Reads a file as `readBytes` does, and decodes it with `textOfFile`. */
export function readText(path: string, maxBytes: number, timeoutMs = PIPE_TIMEOUT_MS): string {
  return textOfFile(readBytes(path, maxBytes, timeoutMs));
}

/**
 * Reads a small file. The file may be a pipe, such as a shell's `<(command)`. If a pipe has no
 * writer, the function returns no bytes after one second. Throws the system's error, or an error that names the size limit.
 */
export function readBytes(path: string, maxBytes: number, timeoutMs = PIPE_TIMEOUT_MS): Buffer {
  const reading = read(path, maxBytes, timeoutMs);
  for (;;) {
    const step = reading.next();
    if (step.done) return step.value;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PIPE_POLL_MS);
  }
}

/**
 * Like `readBytes`, but does not block the event loop while waiting for the writer of a pipe. A running agent uses this
 * function.
 */
export async function readBytesAsync(path: string, maxBytes: number): Promise<Buffer> {
  const reading = read(path, maxBytes, PIPE_TIMEOUT_MS);
  for (;;) {
    const step = reading.next();
    if (step.done) return step.value;
    await sleep(PIPE_POLL_MS);
  }
}

/** Reads the file. The generator yields whenever the caller must wait for more data from a pipe. */
function* read(path: string, maxBytes: number, timeoutMs: number): Generator<void, Buffer> {
  const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const isPipe = fstatSync(file).isFIFO();
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    const chunks: Buffer[] = [];
    let size = 0;
    let waitedMs = 0;
    for (;;) {
      const count = readNow(file, buffer);
      if (count !== undefined && count > 0) {
        size += count;
        if (size > maxBytes) throw new Error(`larger than ${maxBytes} bytes`);
        chunks.push(Buffer.from(buffer.subarray(0, count)));
        waitedMs = 0;
        continue;
      }
      // The first read of a pipe may happen before the writer has opened the pipe.
      const mayContinue = count === undefined || (isPipe && size === 0);
      if (!mayContinue || waitedMs >= timeoutMs) return joinBytes(chunks);
      waitedMs += PIPE_POLL_MS;
      yield;
    }
  } finally {
    closeSync(file);
  }
}

/** Returns the number of bytes read, or undefined if no data is available yet. */
function readNow(file: number, buffer: Buffer): number | undefined {
  try {
    return readSync(file, buffer);
  } catch (error) {
    if (codeOf(error) === 'EAGAIN') return undefined;
    throw error;
  }
}

/**
 * True for a metadata or lock file that has the same extension as the file it accompanies: `._NAME` (macOS) or `.#NAME`
 * (Emacs).
 */
export function isSidecarFile(name: string): boolean {
  return name.startsWith('._') || name.startsWith('.#');
}
