import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { decodeText } from './decode-text.ts';
import { codeOf } from './errors.ts';

/** How long the writer of a pipe may take; the agent does nothing else meanwhile. */
const PIPE_PATIENCE_MS = 1_000;
const PIPE_PAUSE_MS = 20;

const CHUNK_BYTES = 64 * 1024;

/**
 * The text of a small file. It may be a pipe, as a shell makes it of `<(command)`; a pipe without a writer is
 * empty after a second, and never holds up the agent. Throws the system's error, an `EncodingError`, or an error
 * that names the limit.
 */
export function readText(path: string, limitBytes: number, patienceMs = PIPE_PATIENCE_MS): string {
  const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const chunks: Buffer[] = [];
    let size = 0;
    for (
      let chunk = readMore(file, true, patienceMs);
      chunk.length > 0;
      chunk = readMore(file, false, patienceMs)
    ) {
      size += chunk.length;
      if (size > limitBytes) throw new Error(`larger than ${limitBytes} bytes`);
      chunks.push(chunk);
    }
    return decodeText(Buffer.concat(chunks));
  } finally {
    closeSync(file);
  }
}

/** The next bytes; none at the end. The first read of a pipe may come before anybody has opened it for writing. */
function readMore(file: number, isFirst: boolean, patienceMs: number): Buffer {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const isPipe = !fstatSync(file).isFile();
  for (let waited = 0; ; waited += PIPE_PAUSE_MS) {
    const count = readNow(file, buffer);
    const mayCome = isPipe && (count === undefined || (count === 0 && isFirst));
    if (!mayCome || waited >= patienceMs) return buffer.subarray(0, count ?? 0);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PIPE_PAUSE_MS);
  }
}

/** How many bytes were there; undefined where more may still be written. */
function readNow(file: number, buffer: Buffer): number | undefined {
  try {
    return readSync(file, buffer);
  } catch (error) {
    if (codeOf(error) === 'EAGAIN') return undefined;
    throw error;
  }
}

/** True for a file that a tool leaves next to a real one, with the same extension: `._NAME` (macOS) and `.#NAME` (Emacs). */
export function isSidecarFile(name: string): boolean {
  return name.startsWith('._') || name.startsWith('.#');
}
