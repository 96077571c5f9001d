// Collects the output of child processes.

import { spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import { joinBytes } from '../../base/bytes.ts';

/**
 * How long to keep reading a program's output after the program has exited. All output of the program itself arrives
 * well within this time.
 */
export const OUTPUT_GRACE_MS = 300;
/**
 * Maximum number of output streams that `leaveOutputs` drains at once. If the limit is exceeded, the oldest stream is
 * closed.
 */
const MAX_LEFT = 64;

const left = new Set<Readable>();

/**
 * Keeps reading a program's outputs after the program has exited, because a daemon or background job may
 * still have the outputs open. The data is discarded. If the outputs were closed instead, SIGPIPE would kill
 * the background process the next time that process writes.
 */
export function leaveOutputs(outputs: readonly (Readable | null)[]): void {
  for (const output of outputs) {
    if (output === null || output.destroyed) continue;
    output.removeAllListeners('data');
    output.on('error', () => {});
    output.once('close', () => left.delete(output));
    output.resume();
    // The stream must not keep the process alive.
    if ('unref' in output && typeof output.unref === 'function') output.unref();
    left.add(output);
    const [oldest] = left;
    if (left.size > MAX_LEFT) oldest?.destroy();
  }
}

/**
 * Like `leaveOutputs`, but a separate `cat` process reads each output, so that the background process also survives the
 * exit of the agent. `cat` exits when the last writer closes the output.
 */
export function detachOutputs(outputs: readonly Readable[]): void {
  for (const output of outputs) {
    if (output.destroyed) continue;
    if (startReader(output)) output.destroy();
    else leaveOutputs([output]);
  }
}

function startReader(output: Readable): boolean {
  try {
    const env = { PATH: `/usr/bin:/bin:${process.env['PATH'] ?? '/usr/local/bin'}` };
    const reader = spawn('cat', { stdio: [output, 'ignore', 'ignore'], cwd: '/', env, detached: true });
    reader.on('error', () => {});
    reader.unref();
    return reader.pid !== undefined;
  } catch {
    return false;
  }
}

/** Keeps the last bytes of a stream, and counts the total number of bytes in the stream. */
export class OutputTail {
  readonly #capacity: number;
  #kept: Buffer = Buffer.alloc(0);
  #total = 0;

  /** @param capacity bytes kept, at least 1 */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Bytes written since the start. */
  get total(): number {
    return this.#total;
  }

  /** Appends a copy of the bytes. */
  push(chunk: Uint8Array): void {
    const last = chunk.subarray(-this.#capacity);
    const excess = Math.max(0, this.#kept.length + last.length - this.#capacity);
    this.#kept = joinBytes([this.#kept.subarray(excess), last]);
    this.#total += chunk.length;
  }

  /** Returns the kept bytes as text. The text starts with U+FFFD if the kept bytes begin in the middle of a character. */
  text(): string {
    return this.#kept.toString('utf8');
  }

  /** The kept bytes, oldest first. */
  bytes(): Uint8Array {
    return this.#kept;
  }
}
