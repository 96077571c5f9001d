import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { connect, isIPv6 } from 'node:net';
import { backoffMs } from '../../base/backoff.ts';
import { messageOf } from '../../base/errors.ts';
import { codeOf } from '../errors.ts';
import { startTimer, type Timer } from '../timers.ts';
import type { MetricsSink } from './hub.ts';

/** Maximum bytes buffered for a pending connection or a slow reader. Further lines are dropped and counted. */
const BACKLOG_BYTES = 256 * 1024;
/** How long lines are batched before they are sent. */
const FLUSH_MS = 100;
const INITIAL_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 60_000;
/** The delay between a lost statsd packet and the next lookup of the server's name. */
const REOPEN_MS = 5_000;
/** Timeout for sending the remaining lines at shutdown. */
const CLOSE_MS = 1_000;
/** The size of a statsd packet. Serf uses the same size, which fits common MTUs. */
const PACKET_BYTES = 1_400;
/** The errors that report an earlier packet's refusal, by a closed port or by the server's firewall. */
const REFUSALS = new Set<unknown>(['ECONNREFUSED', 'EHOSTUNREACH']);

/** A host name or IP address, and a port. */
export interface MetricsTarget {
  readonly host: string;
  readonly port: number;
}

export interface SenderOptions {
  readonly target: MetricsTarget;
  /** Resolves a host name to one IP address. */
  readonly lookup: (host: string) => Promise<string>;
  /** Called when sending starts to fail, and when sending recovers. */
  readonly onError: (text: string) => void;
  /** The initial delay before reconnecting. The delay doubles, up to a maximum of one minute. */
  readonly firstPauseMs?: number;
}

interface Connection {
  readonly isOpen: boolean;
  /** Bytes accepted but not yet sent. */
  readonly waiting: number;
  /** Sends `lines`, which must contain only complete lines. */
  send(lines: string): void;
  close(): Promise<void>;
}

interface ConnectionEvents {
  /** Called when the connection is ready or a send has succeeded. */
  works(): void;
  /** Called with lines that could not be sent. `why` is absent if the loss is not logged. */
  lost(lines: string, why?: string): void;
  /** Called when the connection has closed and must be replaced. */
  broken(why: string): void;
}

const CONNECT = { statsd: datagramsTo, statsite: connectionTo } as const;

/** Sends lines to statsd or statsite. Lines that cannot be sent are dropped and counted. */
export class MetricsSender implements MetricsSink {
  readonly #kind: keyof typeof CONNECT;
  readonly #options: SenderOptions;
  #connection: Connection | undefined;
  #buffer = '';
  #timer: Timer | undefined;
  #retry: Timer | undefined;
  #failures = 0;
  #dropped = 0;
  #isFailing = false;
  #isClosed = false;

  constructor(kind: keyof typeof CONNECT, options: SenderOptions) {
    this.#kind = kind;
    this.#options = options;
    void this.#open();
  }

  get dropped(): number {
    return this.#dropped;
  }

  line(text: string): void {
    if (this.#isClosed) return;
    if (this.#buffer.length + (this.#connection?.waiting ?? 0) + text.length > BACKLOG_BYTES) {
      this.#dropped += 1;
      return;
    }
    this.#buffer += text;
    this.#timer ??= startTimer(() => this.#flush(), FLUSH_MS).unref();
  }

  async close(): Promise<void> {
    this.#flush();
    this.#isClosed = true;
    clearTimeout(this.#retry);
    this.#dropped += countLines(this.#buffer);
    await this.#connection?.close();
  }

  /** Sends the buffered lines. The lines stay buffered while there is no connection. */
  #flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#connection?.isOpen !== true || this.#buffer === '') return;
    this.#connection.send(this.#buffer);
    this.#buffer = '';
  }

  async #open(found?: string): Promise<void> {
    const { target, lookup } = this.#options;
    this.#retry = undefined;
    try {
      const host = found ?? (await lookup(target.host));
      if (this.#isClosed) return;
      this.#connection = CONNECT[this.#kind](host, target.port, {
        works: () => this.#works(),
        lost: (lines, why) => {
          this.#dropped += countLines(lines);
          if (why !== undefined) this.#reportError(why);
          if (!this.#isClosed) this.#retry ??= startTimer(() => void this.#reopen(host), REOPEN_MS).unref();
        },
        broken: (why) => this.#broken(why),
      });
    } catch (error) {
      this.#reportError(messageOf(error));
      this.#broken(messageOf(error));
    }
  }

  /** Follows a server that may have moved. While its name does not resolve, the current address stays in use. */
  async #reopen(current: string): Promise<void> {
    const { target, lookup } = this.#options;
    const found = await lookup(target.host).catch(() => current);
    if (this.#isClosed) return;
    void this.#connection?.close();
    await this.#open(found);
  }

  #works(): void {
    this.#failures = 0;
    if (this.#isFailing) this.#options.onError(`metrics: ${this.#kind} is reachable again`);
    this.#isFailing = false;
    if (this.#timer === undefined) this.#flush();
  }

  #broken(why: string): void {
    this.#connection = undefined;
    if (this.#isClosed) return;
    this.#reportError(why);
    const firstMs = this.#options.firstPauseMs ?? INITIAL_BACKOFF_MS;
    const delayMs = backoffMs({ firstMs, maxMs: MAX_BACKOFF_MS }, ++this.#failures);
    this.#retry = startTimer(() => void this.#open(), delayMs).unref();
  }

  #reportError(why: string): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    const { host, port } = this.#options.target;
    this.#options.onError(
      `metrics: cannot send to ${this.#kind} at ${host}:${port}: ${why}; metrics are dropped until the server is reachable`,
    );
  }
}

function countLines(text: string): number {
  return text.split('\n').length - 1;
}

/** Sends over UDP, with several lines per packet. The socket is connected, so that it reports refused packets. */
function datagramsTo(host: string, port: number, events: ConnectionEvents): Connection {
  let socket: Socket | undefined;
  let source: string | undefined;
  // A connected socket keeps its source address, even after a new DHCP lease or the start of a VPN. Connecting sends nothing.
  const followRoute = async (): Promise<void> => {
    const next = createSocket(isIPv6(host) ? 'udp6' : 'udp4').unref();
    try {
      next.connect(port, host);
      await once(next, 'connect');
      const { address } = next.address();
      if (address !== source) {
        socket?.close();
        // Refusals are not logged, because they alternate with sends that seem to succeed.
        socket = next.on('error', () => events.lost(''));
        source = address;
      }
    } catch (error) {
      if (socket === undefined) events.lost('', messageOf(error));
    }
    if (next !== socket) next.close();
  };
  let steps = followRoute();
  let waiting = 0;
  const sendPacket = (packet: string): void =>
    socket?.send(packet, (error) => {
      waiting -= packet.length;
      if (error === null) events.works();
      else events.lost(packet, REFUSALS.has(codeOf(error)) ? undefined : error.message);
    });
  const sendLines = (lines: string): void => {
    let packet = '';
    for (const line of lines.match(/.*\n/g) ?? []) {
      if (packet !== '' && packet.length + line.length > PACKET_BYTES) {
        sendPacket(packet);
        packet = '';
      }
      packet += line;
    }
    sendPacket(packet);
  };
  return {
    get isOpen() {
      return socket !== undefined;
    },
    get waiting() {
      return waiting;
    },
    send(lines) {
      waiting += lines.length;
      steps = steps.then(followRoute).then(() => sendLines(lines));
    },
    async close() {
      await steps;
      const last = socket;
      socket = undefined;
      if (last !== undefined) await once(last.close(), 'close');
    },
  };
}

function connectionTo(host: string, port: number, events: ConnectionEvents): Connection {
  const socket = connect({ host, port }).unref();
  // The server should send nothing. Discard any input so that the input cannot use up memory.
  socket.resume();
  let why = 'the connection was closed';
  socket.on('error', (error) => {
    why = error.message;
  });
  socket.once('connect', events.works);
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  void closed.then(() => events.broken(why));
  return {
    get isOpen() {
      return socket.readyState === 'open';
    },
    get waiting() {
      return socket.writableLength;
    },
    send: (lines) => void socket.write(lines),
    async close() {
      if (socket.connecting) socket.destroy();
      else socket.end();
      const late = startTimer(() => socket.destroy(), CLOSE_MS);
      await closed;
      clearTimeout(late);
    },
  };
}
