import { connect, type Socket } from 'node:net';
import type { RpcAddress, WireStruct, WireValue } from '../../../../src/servers/rpc/protocol.ts';
import { RpcServer, type RpcServerOptions } from '../../../../src/servers/rpc/server/server.ts';
import { encodeFrame } from '../../../../src/servers/rpc/wire/codec.ts';
import { AGENT_LIMITS, FrameReader } from '../../../../src/servers/rpc/wire/framing.ts';
import { has, OWN_UID } from '../../../support/machine.ts';
import { FakeBackend } from './fake-backend.ts';

/** Converts a decoded wire value for assertions: maps become objects, bytes become `0x…`, and safe bigints become numbers. */
export function plain(value: unknown): unknown {
  if (value instanceof Map) {
    return Object.fromEntries([...value].map(([key, item]) => [String(plain(key)), plain(item)]));
  }
  if (value instanceof Uint8Array) return `0x${Buffer.from(value).toString('hex')}`;
  if (Array.isArray(value)) return value.map(plain);
  return typeof value === 'bigint' && value <= Number.MAX_SAFE_INTEGER ? Number(value) : value;
}

/** A client that sends and receives raw RPC frames. */
export class RawClient {
  readonly socket: Socket;
  readonly #reader = new FrameReader(AGENT_LIMITS);
  readonly #values: unknown[] = [];
  #wake: () => void = () => {};
  #ended = false;

  static async connect(address: RpcAddress): Promise<RawClient> {
    const socket = 'path' in address ? connect(address.path) : connect(address.port, address.host);
    await new Promise((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', reject);
    });
    return new RawClient(socket);
  }

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setNoDelay();
    socket.on('data', (chunk) => {
      this.#reader.push(chunk);
      for (let value = this.#reader.next(); value !== undefined; value = this.#reader.next()) {
        this.#values.push(plain(value));
      }
      this.#wake();
    });
    const end = (): void => {
      this.#ended = true;
      this.#wake();
    };
    socket.on('error', end);
    socket.on('end', end);
    socket.on('close', end);
  }

  send(command: string, seq: number | bigint, body?: WireValue): void {
    this.socket.write(encodeFrame({ Command: command, Seq: seq }, body));
  }

  bytes(hex: string): void {
    this.socket.write(Buffer.from(hex.replaceAll(' ', ''), 'hex'));
  }

  /** Returns the next `count` values, or fewer if the server closes the connection first. */
  async read(count: number): Promise<unknown[]> {
    while (this.#values.length < count && !this.#ended) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#values.splice(0, count);
  }

  /** Returns all values that arrive until the server closes the connection. */
  rest(): Promise<unknown[]> {
    return this.read(Number.POSITIVE_INFINITY);
  }

  /** Sends a request and returns the response. `values` is the number of values to read. */
  async ask(command: string, seq: number, body?: WireStruct, values = 1): Promise<unknown[]> {
    this.send(command, seq, body);
    return this.read(values);
  }

  async handshake(): Promise<void> {
    await this.ask('handshake', 0, { Version: 1 });
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

export const HOST = '127.0.0.1';

/** Starts a server with a scripted backend on a free port. Disposing of the result closes the server and its clients. */
export async function rig(more: Partial<RpcServerOptions> = {}, backend = new FakeBackend()) {
  const logs: string[] = [];
  const server = await RpcServer.listen({
    backend,
    listeners: [{ host: HOST, port: 0 }],
    log: (level, text) => logs.push(`[${level}] ${text}`),
    // Without a socket table, the server would treat the test as an unprivileged client.
    ...(has('/proc') ? {} : { userOf: async () => OWN_UID }),
    ...more,
  });
  const clients: RawClient[] = [];
  const address = server.addresses[0] as RpcAddress;
  return {
    backend,
    server,
    logs,
    address,
    /** Opens a new connection, and performs the handshake unless `handshake` is false. */
    async client(options: { handshake?: boolean } = {}): Promise<RawClient> {
      const client = await RawClient.connect(address);
      clients.push(client);
      if (options.handshake !== false) await client.handshake();
      return client;
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const client of clients) client.socket.destroy();
      await server.close();
    },
  };
}

export const ok = (seq: number) => ({ Error: '', Seq: seq });
export const failed = (seq: number, error: string) => ({ Error: error, Seq: seq });
