import type { Socket } from 'node:net';
import { startTimer } from '../../../system/timers.ts';

/**
 * A client counts as slow if it has more than this many bytes of unread output. The server pauses a slow client's
 * requests and event streams until the client catches up.
 */
export const SLOW_CLIENT_BYTES = 1024 * 1024;

/**
 * A client with more than this many bytes of unread output is disconnected. Only records that must not be dropped can
 * fill the buffer to this limit.
 */
export const MAX_UNREAD_BYTES = 16 * 1024 * 1024;

/** Bursts are batched into writes of this size. */
const GATHERED_BYTES = 64 * 1024;

/** Buffers the output to one client, up to a limit. Each frame is written whole, so frames never interleave. */
export class ClientOutput {
  readonly #socket: Socket;
  readonly #onStuck: () => void;
  readonly #waiting: (() => void)[] = [];
  /** Frame pieces that are written at the end of this turn of the event loop. */
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;

  /** @param onStuck called when the client exceeds the hard limit and must be disconnected */
  constructor(socket: Socket, onStuck: () => void) {
    this.#socket = socket;
    this.#onStuck = onStuck;
    const wake = (): void => {
      for (const resume of this.#waiting.splice(0)) resume();
    };
    socket.on('drain', wake);
    socket.on('close', wake);
  }

  /** Queues a stream frame, so that a burst of events is sent in one write. */
  sendSoon(...pieces: readonly Uint8Array[]): void {
    if (this.#gathered.length === 0) process.nextTick(() => this.release());
    for (const piece of pieces) {
      this.#gathered.push(piece);
      this.#gatheredBytes += piece.length;
    }
    if (this.#gatheredBytes >= GATHERED_BYTES) this.release();
  }

  /** Sends one frame that consists of `pieces`. Does nothing if the connection is closed. */
  send(pieces: readonly Uint8Array[]): void {
    this.release();
    this.#write(pieces);
  }

  /** Writes the frames that `sendSoon` has queued. */
  release(): void {
    if (this.#gathered.length === 0) return;
    const gathered = this.#gathered;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#write([Buffer.concat(gathered)]);
  }

  #write(pieces: readonly Uint8Array[]): void {
    if (!this.#socket.writable) return;
    if (this.#socket.writableLength > MAX_UNREAD_BYTES) {
      this.#onStuck();
      return;
    }
    this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    this.#socket.uncork();
  }

  get slow(): boolean {
    return this.#socket.writable && this.#socket.writableLength > SLOW_CLIENT_BYTES;
  }

  /** Resolves when the client has read enough output to receive more, or has disconnected. */
  async ready(): Promise<void> {
    while (this.slow) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /**
   * Resolves when all output has been passed to the operating system, when the client has disconnected, or after
   * `limitMs`.
   */
  flushed(limitMs: number): Promise<void> {
    this.release();
    return new Promise((resolve) => {
      if (!this.#socket.writable) {
        resolve();
        return;
      }
      const timer = startTimer(resolve, limitMs);
      this.#socket.write('', () => {
        clearTimeout(timer);
        resolve();
      });
    });
  }
}
