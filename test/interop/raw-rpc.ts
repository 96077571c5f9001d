import { createConnection, type Socket } from 'node:net';
import { Packr } from 'msgpackr/pack';
import { AGENT_LIMITS, FrameReader } from '../../src/servers/rpc/wire/framing.ts';
import { until } from '../support/until.ts';

/** A client of the RPC port that knows no rules: it sends the bytes it is told and keeps every value that comes back. */

const packr = new Packr({ useRecords: false, variableMapSize: true });

const CONNECT_TIMEOUT_MS = 5_000;
/** Above what any command here takes. */
const ANSWER_TIMEOUT_MS = 20_000;
/** The Seq of a request whose answer says that all before it are out. */
const FENCE = 99_999;

export type Body = Readonly<Record<string, unknown>>;

/** One msgpack value. */
export function value(of: unknown): Buffer {
  return Buffer.from(packr.pack(of));
}

/** A request header, and its body when there is one. */
export function request(command: string, seq: number | bigint, body?: Body): Buffer {
  const header = value({ Command: command, Seq: seq });
  return body === undefined ? header : Buffer.concat([header, value(body)]);
}

export const HANDSHAKE = request('handshake', 0, { Version: 1 });

/** What an agent said, decoded: maps as objects with sorted keys, bytes as `0x…`, integers as numbers or texts. */
export type Heard = unknown;

/** A field of a decoded map; undefined for any other value. */
export function field(item: Heard, name: string): unknown {
  return (item as Body | null | undefined)?.[name];
}

/** Matches the query records of one type. */
export function isRecord(type: 'ack' | 'response' | 'done'): (item: Heard) => boolean {
  return (item) => field(item, 'Type') === type;
}

/** At a query's deadline Serf may read its closed channels and send records from nobody. Removes them and their headers. */
function withoutEmptyRecords(heard: readonly Heard[]): Heard[] {
  const isEmpty = (item: Heard): boolean => field(item, 'From') === '' && !isRecord('done')(item);
  return heard.filter((item, i) => !isEmpty(item) && !isEmpty(heard[i + 1]));
}

export class RawRpc {
  readonly #socket: Socket;
  readonly #reader = new FrameReader(AGENT_LIMITS);
  readonly #heard: Heard[] = [];
  #closed = false;

  static async open(host: string): Promise<RawRpc> {
    const socket = createConnection({ host, port: 7373, noDelay: true });
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', reject);
      socket.setTimeout(CONNECT_TIMEOUT_MS, () => reject(new Error('no connection')));
    });
    socket.setTimeout(0);
    return new RawRpc(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk) => this.#take(chunk));
    socket.on('error', () => undefined);
    socket.once('end', () => {
      this.#closed = true;
    });
    socket.once('close', () => {
      this.#closed = true;
    });
  }

  send(bytes: Uint8Array): void {
    if (!this.#socket.destroyed) this.#socket.write(bytes);
  }

  /** Sends each byte in its own packet. The pause is the stimulus: it makes the agent read partial values. */
  async trickle(bytes: Uint8Array): Promise<void> {
    for (const byte of bytes) {
      this.send(Uint8Array.of(byte));
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  /** Waits until the values not yet taken satisfy `holds`, or the agent closes the connection. Takes nothing. */
  received(holds: (heard: readonly Heard[]) => boolean): Promise<true> {
    const what = (): string => `the expected RPC value; received ${JSON.stringify(this.#heard)}`;
    return until(() => this.#closed || holds(this.#heard), { limitMs: ANSWER_TIMEOUT_MS, context: what });
  }

  /** Everything up to the end of the connection, followed by `closed`. */
  async untilClosed(): Promise<Heard[]> {
    await this.received(() => false);
    return [...this.#heard.splice(0), 'closed'];
  }

  /** Everything up to the end of a query: its `done` record, an error, or the end of the connection. */
  async untilQueryEnds(): Promise<Heard[]> {
    await this.received((heard) => heard.some((item) => isRecord('done')(item) || field(item, 'Error')));
    return withoutEmptyRecords(await this.fenced());
  }

  /** Sends a request and returns its header and body; for connections without streams. */
  async ask(command: string, body?: Body): Promise<Heard[]> {
    return this.fenced(request(command, 1, body));
  }

  /**
   * Everything heard since the last call up to the answer of a request of our own, so that no answer is missed however
   * slow the agent; ends with `closed` when it hung up. The request is a handshake with an unsupported version, which
   * an agent answers in every state of a session and which changes nothing. Values that follow its answer are
   * kept for the next call.
   * @param before bytes to send first, in the same write
   */
  async fenced(before: Uint8Array = new Uint8Array(0)): Promise<Heard[]> {
    const isFence = (item: Heard): boolean => field(item, 'Seq') === FENCE;
    this.send(Buffer.concat([before, request('handshake', FENCE, { Version: 0 })]));
    await this.received((heard) => heard.some(isFence));
    const at = this.#heard.findIndex(isFence);
    if (at < 0) return this.untilClosed();
    return this.#heard.splice(0, at + 1).slice(0, -1);
  }

  close(): void {
    this.#socket.destroy();
  }

  #take(chunk: Uint8Array): void {
    this.#reader.push(chunk);
    for (let next = this.#reader.next(); next !== undefined; next = this.#reader.next()) {
      this.#heard.push(plain(next));
    }
  }
}

function plain(of: unknown): Heard {
  if (of instanceof Uint8Array) return `0x${Buffer.from(of).toString('hex')}`;
  if (of instanceof Map) {
    const entries = [...of].map(([key, item]) => [String(plain(key)), plain(item)] as const);
    return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
  }
  if (Array.isArray(of)) return of.map(plain);
  if (typeof of === 'bigint') return of <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(of) : String(of);
  return of;
}
