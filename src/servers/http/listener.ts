import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Counters } from '../../base/counters.ts';
import { messageOf } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import { ConnectionLimiter, type LimitedClient } from '../../system/clients/connection-limit.ts';
import { yieldToEventLoop } from '../../system/time-slices.ts';
import { clientUser } from './access.ts';
import { HEADERS, type Refusal } from './reply.ts';

/** The maximum combined size of the request line and the headers. A browser sends about 1 KiB. */
const MAX_HEADER_BYTES = 8 * 1024;

const HEADERS_MS = 10_000;
const REQUEST_MS = 15_000;

/** How often the server checks for timed-out requests. */
const CHECK_MS = 5_000;

/** The idle timeout between requests. The timeout is longer than usual scrape intervals. */
const KEEP_ALIVE_MS = 75_000;

/** How long a client may leave a response unread. */
const UNREAD_MS = 30_000;

/** Closing thousands of connections in one turn of the event loop would delay the answers to peers' probes. */
const MAX_CLOSES_AT_ONCE = 50;

export interface ListenerOptions {
  readonly host: string;
  /** If the port is 0, the system chooses a free port. */
  readonly port: number;
  /** Called for internal errors. Must not throw. */
  readonly onError: (text: string) => void;
  readonly maxClients: number;
  readonly maxUnreadBytes?: number;
}

/** What a listener serves. */
export interface HttpApi {
  /** The prefix of the listener's counters. */
  readonly name: string;
  /** Applies the access rules. */
  refusalOf(request: IncomingMessage): Promise<Refusal | undefined>;
  serve(request: IncomingMessage, response: ServerResponse): Promise<void>;
  /** Converts an error of `serve`. Undefined for an internal error. */
  refusalOfError(error: unknown): Refusal | undefined;
  sendRefusal(response: ServerResponse, refusal: Refusal): void;
}

interface Client extends LimitedClient {
  idleSince: Millis | undefined;
}

/** Accepts HTTP connections, and limits their number, their duration and their unread output. */
export class HttpListener {
  readonly #options: ListenerOptions;
  readonly #server: Server;
  readonly #api: HttpApi;
  readonly #limiter: ConnectionLimiter<Client>;
  readonly #clients = new Map<Socket, Client>();
  readonly #counters = new Counters();

  /** Rejects with the system error if the address cannot be bound. */
  static async listen(options: ListenerOptions, api: HttpApi): Promise<HttpListener> {
    const server = new HttpListener(options, api);
    await server.#listen();
    return server;
  }

  private constructor(options: ListenerOptions, api: HttpApi) {
    this.#options = options;
    this.#api = api;
    this.#limiter = new ConnectionLimiter(
      options.maxClients,
      ({ socket }, why) => this.#hangUp(socket, why === 'unread' ? why : 'client-limit'),
      options.maxUnreadBytes,
    );
    const limits = {
      maxHeaderSize: MAX_HEADER_BYTES,
      headersTimeout: HEADERS_MS,
      requestTimeout: REQUEST_MS,
      connectionsCheckingInterval: CHECK_MS,
      keepAliveTimeout: KEEP_ALIVE_MS,
    };
    this.#server = createServer(limits, (request, response) => void this.#serve(request, response));
    this.#server.timeout = UNREAD_MS;
    this.#server.on('connection', (socket) => this.#accept(socket));
  }

  get port(): number {
    const bound = this.#server.address();
    return typeof bound === 'object' ? (bound?.port ?? 0) : 0;
  }

  get clients(): number {
    return this.#limiter.size;
  }

  /** The number of rejected requests and dropped connections since the server started, by reason. */
  get counters(): ReadonlyMap<string, number> {
    return this.#counters.values;
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const [index, socket] of [...this.#clients.keys()].entries()) {
      socket.destroy();
      if ((index + 1) % MAX_CLOSES_AT_ONCE === 0) await yieldToEventLoop();
    }
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #listen(): Promise<void> {
    const { host, port, onError, maxClients } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port, backlog: 2 * maxClients }, () => {
        this.#server.off('error', reject);
        resolve();
      });
    });
    // Report errors that occur after startup, such as a failed accept when no file descriptor is free.
    this.#server.on('error', (error) => onError(error.message));
  }

  #accept(socket: Socket): void {
    if (this.#limiter.isOverloaded) {
      this.#hangUp(socket, 'client-limit');
      return;
    }
    const client: Client = {
      socket,
      user: () => clientUser(socket),
      idleSince: performance.now(),
    };
    this.#clients.set(socket, client);
    this.#limiter.add(client);
    socket.once('close', () => {
      this.#clients.delete(socket);
      this.#limiter.delete(client);
    });
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const client = this.#clients.get(request.socket);
    // Reject pipelining: unread responses to thousands of requests would exhaust memory.
    if (client?.idleSince === undefined) {
      this.#hangUp(request.socket, 'pipelined');
      return;
    }
    client.idleSince = undefined;
    this.#limiter.dropSlowClients();
    response.once('close', () => {
      client.idleSince = performance.now();
    });
    const api = this.#api;
    try {
      for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value);
      const refusal = await api.refusalOf(request);
      // Stop if the client disconnected during authentication. An event stream started now would never be closed.
      if (response.destroyed) return;
      if (refusal === undefined) await api.serve(request, response);
      else this.#refuse(response, refusal);
    } catch (error) {
      const known = api.refusalOfError(error);
      if (known !== undefined && !response.headersSent) {
        this.#refuse(response, known);
        return;
      }
      // The query string may contain the token.
      this.#options.onError(`${request.url?.split('?')[0]}: ${messageOf(error)}`);
      if (response.headersSent) response.destroy();
      else this.#refuse(response, { status: 500, error: "internal error: see the agent's log" });
    }
  }

  #refuse(response: ServerResponse, refusal: Refusal): void {
    if (refusal.reason !== undefined) this.#counters.add(`drop:${this.#api.name}-${refusal.reason}`);
    this.#api.sendRefusal(response, refusal);
  }

  #hangUp(socket: Socket, reason: string): void {
    this.#counters.add(`drop:${this.#api.name}-${reason}`);
    socket.destroy();
  }
}
