import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { promises } from 'node:fs';
import { isIPv4 } from 'node:net';
import { ipBytes } from '../../base/address.ts';
import type { Counters } from '../../base/counters.ts';
import type { Address, DatagramFailure } from '../../base/machine.ts';
import { tableAddress } from '../../system/clients/socket-owner.ts';
import { codeOf } from '../../system/errors.ts';
import { startTimer, type Timer } from '../../system/timers.ts';
import { datagramFailure } from './transport.ts';

/**
 * The requested size of each kernel socket buffer. A buffer of this size can hold the burst of gossip that follows a
 * stall (memberlist.md 1.11).
 */
const SOCKET_BUFFER_BYTES = 2 * 1024 * 1024;
/** The smallest buffer size to request. Anything smaller would be no better than the system's default. */
const MIN_SOCKET_BUFFER_BYTES = 64 * 1024;
/** The limit on datagrams waiting to be sent. Further datagrams are dropped, because stale gossip has little value. */
const MAX_SEND_QUEUE_BYTES = 4 * 1024 * 1024;
/**
 * The burst threshold. If this many datagrams arrive within BURST_MS, the socket buffer may have overflowed, so the
 * kernel's drop count is checked.
 */
const BURST_DATAGRAMS = 32;
const BURST_MS = 2_000;

type IpFamily = 'v4' | 'v6';
/** A `dual` socket is an IPv6 socket that also carries IPv4, using IPv4-mapped addresses. */
export type SocketFamily = IpFamily | 'dual';

export interface DatagramSink {
  datagram(from: Address, bytes: Uint8Array): void;
  undeliverable(to: Address, why: DatagramFailure): void;
}

const MAPPED = '::ffff:';

/** Converts an IPv4-mapped address to plain IPv4, the form that the protocol uses. */
export function unmapped(ip: string): string {
  return ip.startsWith(MAPPED) && isIPv4(ip.slice(MAPPED.length)) ? ip.slice(MAPPED.length) : ip;
}

/** One UDP socket. Send failures are reported asynchronously through `undeliverable`, never during `send`. */
export class UdpSocket {
  readonly #socket: Socket;
  readonly #family: IpFamily;
  readonly #counters: Counters;
  #sink: DatagramSink | undefined;
  #received = 0;
  #burstStart = performance.now();
  #overflowTimer: Timer | undefined;
  #overflow = 0;

  private constructor(socket: Socket, family: IpFamily, counters: Counters) {
    this.#socket = socket;
    this.#family = family;
    this.#counters = counters;
    socket.on('message', (bytes: Buffer, from: RemoteInfo) => {
      this.#received += 1;
      if (this.#received % BURST_DATAGRAMS === 0) this.#checkAfterBurst();
      this.#sink?.datagram({ ip: from.address, port: from.port }, bytes);
    });
    // A receive error, such as an ICMP error or a lack of memory, affects only one datagram. The socket stays usable.
    socket.on('error', (error) => counters.add(`udp-error:${codeOf(error)}`));
  }

  /** Binds a UDP socket. On failure, rejects with the system error and leaves nothing open. */
  static bind(ip: string, port: number, family: IpFamily, counters: Counters): Promise<UdpSocket> {
    const socket = createSocket({
      type: family === 'v4' ? 'udp4' : 'udp6',
      ipv6Only: family === 'v6',
      // Skip DNS: destinations are always IP addresses, and a lookup would cost an event loop turn per datagram.
      lookup: (host, _options, done) => done(null, host, family === 'v4' ? 4 : 6),
    });
    return new Promise((resolve, reject) => {
      const failed = (error: Error): void => {
        socket.close();
        reject(error);
      };
      socket.once('error', failed);
      socket.bind({ port, address: ip, exclusive: true }, () => {
        socket.off('error', failed);
        enlarge((bytes) => socket.setRecvBufferSize(bytes));
        enlarge((bytes) => socket.setSendBufferSize(bytes));
        resolve(new UdpSocket(socket, family, counters));
      });
    });
  }

  get port(): number {
    return this.#socket.address().port;
  }

  /** Starts delivering datagrams to `sink`. Datagrams that arrived earlier are lost. */
  deliver(sink: DatagramSink): void {
    this.#sink = sink;
  }

  send(to: Address, bytes: Uint8Array): void {
    if (this.#socket.getSendQueueSize() + bytes.length > MAX_SEND_QUEUE_BYTES) {
      this.#counters.add('drop:send-queue');
      this.#failed(to, 'local');
      return;
    }
    if (isIPv4(to.ip) !== (this.#family === 'v4')) {
      this.#counters.add('drop:address-family');
      this.#failed(to, 'unreachable');
      return;
    }
    try {
      this.#socket.send(bytes, to.port, to.ip, (error) => {
        if (error !== null) this.#sendFailed(to, error);
      });
    } catch (error) {
      // Node.js refuses to send to port 0, which a peer may have advertised.
      setImmediate(() => this.#sendFailed(to, error));
    }
  }

  /** Stops delivering datagrams immediately. Resolves when the socket is closed. */
  close(): Promise<void> {
    this.#sink = undefined;
    clearTimeout(this.#overflowTimer);
    return new Promise((resolve) => this.#socket.close(() => resolve()));
  }

  #checkAfterBurst(): void {
    const now = performance.now();
    if (now - this.#burstStart < BURST_MS)
      this.#overflowTimer ??= startTimer(() => void this.#countOverflow(), BURST_MS).unref();
    this.#burstStart = now;
  }

  /** Updates the count of datagrams lost to a full receive buffer. Only the kernel knows this number. */
  async #countOverflow(): Promise<void> {
    this.#overflowTimer = undefined;
    const { address: ip, port } = this.#socket.address();
    const more = (await droppedDatagrams({ ip, port })) - this.#overflow;
    if (more <= 0) return;
    this.#overflow += more;
    this.#counters.add('drop:receive-buffer', more);
  }

  #failed(to: Address, why: DatagramFailure): void {
    setImmediate(() => this.#sink?.undeliverable(to, why));
  }

  #sendFailed(to: Address, error: unknown): void {
    this.#counters.add(`send-error:${codeOf(error)}`);
    this.#sink?.undeliverable(to, datagramFailure(codeOf(error)));
  }
}

/** Requests a socket buffer size. Halves the requested size until the system accepts the request. */
function enlarge(set: (bytes: number) => void): void {
  for (let bytes = SOCKET_BUFFER_BYTES; bytes >= MIN_SOCKET_BUFFER_BYTES; bytes /= 2) {
    try {
      set(bytes);
      return;
    } catch {
      // The system rejected this size, so try a smaller size.
    }
  }
}

/**
 * Returns the number of datagrams that the kernel has dropped for the UDP socket at this address (proc(5)). The usual
 * cause is a full socket buffer. Returns 0 if the system does not report the number.
 */
async function droppedDatagrams({ ip, port }: Address): Promise<number> {
  const bytes = ipBytes(ip) ?? new Uint8Array(4);
  const table = bytes.length === 4 ? '/proc/net/udp' : '/proc/net/udp6';
  const rows = await promises.readFile(table, 'latin1').catch(() => '');
  return Number(new RegExp(`: ${tableAddress(bytes, port)} .* (\\d+) *$`, 'm').exec(rows)?.[1] ?? 0);
}
