import type { Socket } from 'node:net';
import { isLoopbackIp } from '../../../base/address.ts';
import type { Counters } from '../../../base/counters.ts';
import type { Address, Millis } from '../../../base/machine.ts';
import { configuredIps, hostAddresses } from '../../../runtime/network/interfaces.ts';
import { TcpListener } from '../../../runtime/network/tcp-listener.ts';
import { UdpSocket, unmapped } from '../../../runtime/network/udp-socket.ts';
import { ConnectionLimiter } from '../../../system/clients/connection-limit.ts';
import { codeOf } from '../../../system/errors.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import { RateLimiter } from '../core/rate-limit.ts';
import type { Transport } from '../core/responder.ts';
import { TcpConnection } from './tcp-connection.ts';
import { WorkQueue } from './work-queue.ts';

/**
 * The maximum number of TCP connections. Above this limit, the server picks the client with the most connections and
 * closes that client's longest-idle connection.
 */
export const MAX_TCP_CONNECTIONS = 128;
/** The maximum number of UDP sockets that are opened for a wildcard address, such as 0.0.0.0. */
const MAX_UDP_SOCKETS = 256;
/** The maximum size of a UDP query. This limit bounds the memory use of the work queue. Real queries are much smaller. */
const MAX_UDP_QUERY_BYTES = 4_096;
/**
 * Listing the configured addresses is slow on a router with a large routing table. The pause between two listings is at
 * least this many times the duration of one.
 */
const PAUSE_FACTOR = 50;

export interface ListenerOptions {
  readonly address: Address;
  /**
   * The agent's own address. If `dns_addr` is a wildcard, the server also listens on this address, even if no interface
   * lists the address (for example 127.0.0.2).
   */
  readonly ownIp: string;
  readonly counters: Counters;
  /**
   * Collects the counters of the DNS sockets. These counters have the same names as the counters of the gossip sockets.
   */
  readonly socketCounters: Counters;
  readonly clock: Clock;
  readonly respond: (now: Millis, query: Uint8Array, transport: Transport) => Uint8Array | undefined;
}

/**
 * The UDP and TCP sockets of one `dns_addr`. The caller must wait for each call to `bind` or `close` to finish before
 * making the next call.
 */
export class DnsListener {
  readonly #options: ListenerOptions;
  readonly #work: WorkQueue;
  /**
   * UDP and TCP have separate rate limits, so that datagrams with a forged source address cannot also block a client on
   * TCP.
   */
  readonly #limiters = { udp: new RateLimiter(), tcp: new RateLimiter() };
  readonly #udp = new Map<string, UdpSocket>();
  readonly #connections: ConnectionLimiter<TcpConnection>;
  #tcp: TcpListener | undefined;
  #configured: { readonly ips: readonly string[]; readonly until: Millis } | undefined;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#work = new WorkQueue(options.clock);
    this.#connections = new ConnectionLimiter(MAX_TCP_CONNECTIONS, ({ socket }) => {
      options.counters.add('drop:dns-connection-limit');
      socket.destroy();
    });
  }

  setRateLimit(queriesPerSecond: number): void {
    for (const limiter of Object.values(this.#limiters)) limiter.limit = queriesPerSecond;
  }

  /**
   * Opens every socket that is not open yet. If a socket fails to open, rejects with the first system error and leaves
   * the other sockets open.
   */
  async bind(): Promise<void> {
    const { ip, port } = this.#options.address;
    const isWildcard = ip === '0.0.0.0' || ip === '::';
    const ips = isWildcard ? this.#localIps() : [ip];
    for (const [bound, socket] of this.#udp) {
      if (ips.includes(bound)) continue;
      this.#udp.delete(bound);
      await socket.close();
    }
    const missing = ips.filter((address) => !this.#udp.has(address));
    const results = await Promise.allSettled([
      this.#bindTcp(),
      ...missing.map((address) => this.#bindUdp(address, port)),
    ]);
    for (const result of results) {
      // An interface can list an address that is not usable yet, or that has just been removed.
      if (result.status === 'rejected' && !(isWildcard && codeOf(result.reason) === 'EADDRNOTAVAIL'))
        throw result.reason;
    }
  }

  async close(): Promise<void> {
    const sockets = [...this.#udp.values()];
    this.#udp.clear();
    const closed = [this.#tcp?.close(), ...sockets.map((socket) => socket.close())];
    for (const { socket } of this.#connections) socket.destroy();
    await Promise.all(closed);
  }

  /**
   * Returns the addresses that each need a UDP socket. For a wildcard address, these are all local addresses. A single
   * wildcard socket would send each response from the address that the routing table prefers. A client discards any
   * response that does not come from the address that the client queried.
   */
  #localIps(): readonly string[] {
    const { address, ownIp } = this.#options;
    const ips = new Set([
      '127.0.0.1',
      ownIp,
      ...hostAddresses().map(({ ip }) => ip),
      ...this.#configuredIps(),
    ]);
    const isIncluded = (ip: string): boolean =>
      !ip.includes(':') || (address.ip === '::' && !ip.startsWith('fe80:'));
    return [...ips].filter(isIncluded).slice(0, MAX_UDP_SOCKETS);
  }

  /** A bridge gets its carrier when the first container starts, which is too late to open a socket for the first query. */
  #configuredIps(): readonly string[] {
    const { clock } = this.#options;
    const now = clock.now();
    if (this.#configured === undefined || now >= this.#configured.until)
      this.#configured = { ips: configuredIps(), until: now + PAUSE_FACTOR * (clock.now() - now) };
    return this.#configured.ips;
  }

  async #bindUdp(ip: string, port: number): Promise<void> {
    const socket = await UdpSocket.bind(
      ip,
      port,
      ip.includes(':') ? 'v6' : 'v4',
      this.#options.socketCounters,
    );
    this.#udp.set(ip, socket);
    socket.deliver({
      datagram: (from, query) =>
        this.#receive(from.ip, query, (response) => {
          // The socket may have been closed while the query was waiting.
          if (this.#udp.get(ip) === socket) socket.send(from, response);
        }),
      undeliverable: () => undefined,
    });
  }

  #receive(client: string, query: Uint8Array, send: (response: Uint8Array) => void): void {
    const { counters, clock, respond } = this.#options;
    const limiter = isLoopbackIp(client) ? undefined : this.#limiters.udp;
    if (query.length > MAX_UDP_QUERY_BYTES) counters.add('drop:dns-malformed');
    else if (limiter !== undefined && limiter.admit(clock.now(), client) > 0)
      counters.add('drop:dns-rate-limit');
    else if (this.#work.isFull) counters.add('drop:dns-overload');
    else {
      this.#work.run((now) => {
        const response = respond(now, query, limiter === undefined ? 'loopback-udp' : 'udp');
        if (response === undefined) return;
        limiter?.recordResponse(client, response.length);
        send(response);
      });
    }
  }

  async #bindTcp(): Promise<void> {
    const { address, socketCounters } = this.#options;
    const v6Family = address.ip === '::' ? 'dual' : 'v6';
    this.#tcp ??= await TcpListener.bind(address.port, {
      ip: address.ip,
      family: address.ip.includes(':') ? v6Family : 'v4',
      // Leave room for new connections while the limiter evicts old connections.
      maxConnections: 2 * MAX_TCP_CONNECTIONS,
      counters: socketCounters,
      onConnection: (socket) => this.#accept(socket),
    });
  }

  #accept(socket: Socket): void {
    const { counters, clock, respond } = this.#options;
    const client = unmapped(socket.remoteAddress ?? '');
    const limiter = isLoopbackIp(client) ? undefined : this.#limiters.tcp;
    const answer = (query: Uint8Array, done: (response: Uint8Array | undefined) => void): void => {
      if (socket.destroyed) return;
      // TCP clients do not repeat a query, so a query over the limit is delayed instead of dropped.
      const waitMs = limiter?.admit(clock.now(), client) ?? 0;
      if (waitMs > 0) clock.after(waitMs, () => answer(query, done));
      else {
        this.#work.run((now) => {
          if (socket.destroyed) return;
          const response = respond(now, query, 'tcp');
          limiter?.recordResponse(client, response?.length ?? 0);
          done(response);
        });
      }
    };
    const connection = new TcpConnection(socket, { counters, clock, answer });
    socket.on('close', () => this.#connections.delete(connection));
    this.#connections.add(connection);
  }
}
