import { createServer, type Server, type Socket } from 'node:net';
import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Counters } from '../../base/counters.ts';
import { codeOf } from '../../system/errors.ts';
import { startTimer, type Timer } from '../../system/timers.ts';
import type { SocketFamily } from './udp-socket.ts';

/** The backoff after a failed accept. A successful accept resets it (memberlist.md 2.5). */
const ACCEPT_BACKOFF: Backoff = { firstMs: 5, maxMs: 1_000 };
/** TCP keepalive stops firewalls from dropping idle connections. Four minutes is below the usual idle timeouts. */
export const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 240_000 } as const;
/** The maximum number of connections that the kernel queues before they are accepted. */
const BACKLOG = 511;

export interface ListenerOptions {
  readonly ip: string;
  readonly family: SocketFamily;
  /** Connections beyond this limit are closed on arrival. */
  readonly maxConnections: number;
  readonly counters: Counters;
  /** Takes ownership of the socket. */
  readonly onConnection: (socket: Socket) => void;
  /** Lets tests substitute a server that fails. */
  readonly makeServer?: typeof createServer;
}

/**
 * A listening TCP socket. If accepting fails for lack of file descriptors or memory, the listener closes for a while to
 * avoid a busy loop. The listener then listens again on the same port.
 */
export class TcpListener {
  readonly #options: ListenerOptions;
  #server: Server | undefined;
  #port = 0;
  #failures = 0;
  #timer: Timer | undefined;
  #closed = false;

  private constructor(options: ListenerOptions) {
    this.#options = options;
  }

  /**
   * Starts listening. On failure, rejects with the system error and leaves nothing open. Port 0 lets the system choose.
   */
  static async bind(port: number, options: ListenerOptions): Promise<TcpListener> {
    const listener = new TcpListener(options);
    await listener.#listen(port);
    return listener;
  }

  get port(): number {
    return this.#port;
  }

  /** Stops accepting. Resolves when the listening socket and all accepted connections are closed. */
  async close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#timer);
    const server = this.#server;
    this.#server = undefined;
    if (server !== undefined) await new Promise<void>((resolve) => server.close(() => resolve()));
  }

  #listen(port: number): Promise<void> {
    const { ip, family, maxConnections, counters, onConnection, makeServer = createServer } = this.#options;
    // Allow half-open connections, because the state machine decides when a reply is complete.
    const server = makeServer({ allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE });
    server.maxConnections = maxConnections;
    server.on('drop', () => counters.add('drop:connection-limit'));
    server.on('connection', (socket: Socket) => {
      this.#failures = 0;
      onConnection(socket);
    });
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host: ip, port, backlog: BACKLOG, exclusive: true, ipv6Only: family === 'v6' }, () => {
        server.off('error', reject);
        if (this.#closed) {
          server.close();
          resolve();
          return;
        }
        server.on('error', (error) => this.#acceptFailed(error));
        this.#server = server;
        const bound = server.address();
        if (bound !== null && typeof bound === 'object') this.#port = bound.port;
        resolve();
      });
    });
  }

  #acceptFailed(error: Error): void {
    this.#options.counters.add(`accept-error:${codeOf(error)}`);
    if (this.#closed || this.#server === undefined) return;
    this.#server.close();
    this.#server = undefined;
    this.#retry();
  }

  #retry(): void {
    const delayMs = backoffMs(ACCEPT_BACKOFF, ++this.#failures);
    this.#timer = startTimer(() => {
      this.#listen(this.#port).catch((error: unknown) => {
        this.#options.counters.add(`listen-error:${codeOf(error)}`);
        if (!this.#closed) this.#retry();
      });
    }, delayMs);
  }
}
