import type { Socket } from 'node:net';
import { joinBytes } from '../../../base/bytes.ts';
import type { Counters } from '../../../base/counters.ts';
import type { Millis } from '../../../base/machine.ts';
import type { LimitedClient } from '../../../system/clients/connection-limit.ts';
import type { Cancel, Clock } from '../../../system/platform/clock.ts';

/** A connection is closed if it completes no query for this long (RFC 7766, 6.2.3). */
export const MAX_IDLE_MS: Millis = 10_000;
const LENGTH_BYTES = 2;

export interface TcpOptions {
  readonly counters: Counters;
  readonly clock: Clock;
  /** Answers a query, now or later. The response is undefined if the query is malformed. */
  readonly answer: (query: Uint8Array, done: (response: Uint8Array | undefined) => void) => void;
}

/**
 * One DNS client on TCP. Pipelined queries are answered one at a time and in order. The next query is read only after
 * the previous response has been sent, so a client cannot make the agent buffer responses by not reading from the
 * connection.
 */
export class TcpConnection implements LimitedClient {
  readonly socket: Socket;
  idleSince: Millis;
  readonly #options: TcpOptions;
  #cancelIdleTimer: Cancel;
  #input: Buffer = Buffer.alloc(0);
  #isBusy = false;

  constructor(socket: Socket, options: TcpOptions) {
    this.socket = socket;
    this.#options = options;
    this.idleSince = options.clock.now();
    this.#cancelIdleTimer = this.#startIdleTimer();
    socket.on('data', (chunk: Buffer) => {
      this.#input = joinBytes([this.#input, chunk]);
      this.#next();
    });
    socket.on('end', () => this.#next());
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#cancelIdleTimer());
  }

  /**
   * Always returns undefined. DNS connections are limited by client address, so the client's local user is not needed.
   */
  user(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  #startIdleTimer(): Cancel {
    return this.#options.clock.after(MAX_IDLE_MS, () => this.socket.destroy());
  }

  #next(): void {
    const { socket } = this;
    if (this.#isBusy || socket.destroyed) return;
    const end = this.#input.length < LENGTH_BYTES ? Infinity : LENGTH_BYTES + this.#input.readUInt16BE(0);
    if (end > this.#input.length) {
      if (!socket.readableEnded) socket.resume();
      else this.#finish();
      return;
    }
    const query = this.#input.subarray(LENGTH_BYTES, end);
    this.#input = this.#input.subarray(end);
    this.#isBusy = true;
    socket.pause();
    this.#options.answer(query, (response) => this.#send(response));
  }

  #send(response: Uint8Array | undefined): void {
    const { socket } = this;
    if (socket.destroyed) return;
    // Close the connection after a malformed message, because the start of the next message is no longer certain.
    if (response === undefined) {
      socket.destroySoon();
      return;
    }
    this.idleSince = this.#options.clock.now();
    this.#cancelIdleTimer();
    this.#cancelIdleTimer = this.#startIdleTimer();
    socket.write(Buffer.concat([Uint8Array.of(response.length >> 8, response.length), response]), () => {
      this.#isBusy = false;
      this.#next();
    });
  }

  #finish(): void {
    if (this.#input.length > 0) this.#options.counters.add('drop:dns-malformed');
    this.socket.destroySoon();
  }
}
