import { connect, isIP, type Socket } from 'node:net';
import type { Counters } from '../../base/counters.ts';
import type { Address, StreamFailure, StreamId, StreamInput } from '../../base/machine.ts';
import { codeOf } from '../../system/errors.ts';
import { startTimer, type Timer } from '../../system/timers.ts';
import { KEEP_ALIVE } from './tcp-listener.ts';
import { streamFailure } from './transport.ts';
import { unmapped } from './udp-socket.ts';

/** The limit on concurrent outgoing streams. Probes, joins and anti-entropy need only a few. */
export const MAX_OUTBOUND_STREAMS = 128;
/**
 * The maximum size of each stream's write buffer. The buffer can hold the largest state that a peer accepts, plus
 * encryption overhead.
 */
const MAX_WRITE_BUFFER_BYTES = 48 * 1024 * 1024;
/**
 * How long a closed stream may take to flush. The value is the write deadline of the `lan` profile (memberlist.md 2.5).
 */
const CLOSE_GRACE_MS = 10_000;
/**
 * The maximum number of closed streams that may still be flushing. If there are more, the oldest is destroyed to free a
 * connection.
 */
export const MAX_LINGERING_STREAMS = 128;

interface Entry {
  readonly socket: Socket;
  /**
   * True once the connection is established. A failure of an established connection is reported as a connection reset.
   */
  open: boolean;
  /** True while this stream's events are still delivered to the state machine. */
  live: boolean;
  /** The flush timeout, set when the state machine closes the stream. */
  grace: Timer | undefined;
}

/** Sends the writes of one input, such as the three records of a direct request, with one system call. */
function corkUntilNextTick(socket: Socket): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}

/**
 * Manages TCP sockets as numbered streams. As in memberlist, the system picks the source address of outgoing streams,
 * so a connection does not reveal the peer's gossip address.
 */
export class StreamTable {
  readonly #deliver: (id: StreamId, input: StreamInput) => void;
  readonly #counters: Counters;
  readonly #entries = new Map<StreamId, Entry>();
  readonly #outbound = new Set<StreamId>();
  /** The streams that this node has closed but the peer has not closed yet, oldest first. */
  readonly #lingering = new Set<Socket>();
  /** Streams that could not get a socket. The failure of each such stream is about to be reported. */
  readonly #refused = new Set<StreamId>();
  #last: StreamId = 0;
  #destroyed = false;

  constructor(deliver: (id: StreamId, input: StreamInput) => void, counters: Counters) {
    this.#deliver = deliver;
    this.#counters = counters;
  }

  accept(socket: Socket): void {
    const { remoteAddress, remotePort } = socket;
    if (remoteAddress === undefined || remotePort === undefined) {
      // The connection was reset before it was accepted.
      socket.destroy();
      return;
    }
    const id = this.#add(socket, true);
    this.#input(id, { type: 'accepted', from: { ip: unmapped(remoteAddress), port: remotePort } });
  }

  open(to: Address): StreamId {
    if (this.#outbound.size >= MAX_OUTBOUND_STREAMS) {
      this.#counters.add('drop:dial-limit');
      return this.#refuse('local');
    }
    // A peer may advertise port 0 or an invalid IP. Node.js would throw for the port and query DNS for the IP.
    if (to.port === 0 || isIP(to.ip) === 0) return this.#refuse('unreachable');
    if (this.#destroyed) return this.#nextId();
    const socket = connect({ host: to.ip, port: to.port, allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE });
    const id = this.#add(socket, false);
    this.#outbound.add(id);
    socket.once('connect', () => {
      const entry = this.#entries.get(id);
      if (entry === undefined) return;
      entry.open = true;
      this.#input(id, { type: 'opened' });
    });
    return id;
  }

  write(id: StreamId, bytes: Uint8Array): void {
    const entry = this.#entries.get(id);
    if (entry === undefined || !entry.live || entry.socket.destroyed) return;
    if (entry.socket.writableLength + bytes.length > MAX_WRITE_BUFFER_BYTES) {
      this.#counters.add('drop:write-buffer');
      entry.socket.destroy(new Error('the peer reads too slowly'));
      return;
    }
    corkUntilNextTick(entry.socket);
    entry.socket.write(bytes);
  }

  close(id: StreamId): void {
    this.#refused.delete(id);
    const entry = this.#entries.get(id);
    if (entry === undefined || !entry.live) return;
    entry.live = false;
    const { socket } = entry;
    if (!entry.open && socket.writableLength === 0) {
      socket.destroy();
      return;
    }
    // Keep reading and discard the data. Closing a socket that has unread input would reset the connection and lose
    // unsent output.
    socket.end();
    this.#linger(socket);
    entry.grace = startTimer(() => {
      this.#counters.add('streams-cut');
      socket.destroy();
    }, CLOSE_GRACE_MS);
  }

  /**
   * Destroys all streams without notifying the state machine, and refuses new streams. Resolves when every socket is
   * closed.
   */
  async destroy(): Promise<void> {
    this.#destroyed = true;
    this.#refused.clear();
    const closed: Promise<unknown>[] = [];
    for (const entry of this.#entries.values()) {
      entry.live = false;
      closed.push(new Promise((resolve) => entry.socket.once('close', resolve)));
      entry.socket.uncork();
      entry.socket.destroy();
    }
    await Promise.all(closed);
  }

  /**
   * Tracks a socket that is closing. If too many sockets are closing, destroys the oldest socket whose write buffer is
   * empty. No data is lost, because the kernel still delivers the data that was already written.
   */
  #linger(socket: Socket): void {
    this.#lingering.add(socket);
    if (this.#lingering.size <= MAX_LINGERING_STREAMS) return;
    for (const oldest of this.#lingering) {
      if (oldest.writableLength > 0) continue;
      this.#lingering.delete(oldest);
      this.#counters.add('streams-cut');
      oldest.destroy();
      return;
    }
  }

  #nextId(): StreamId {
    this.#last += 1;
    return this.#last;
  }

  #add(socket: Socket, open: boolean): StreamId {
    const id = this.#nextId();
    const entry: Entry = { socket, open, live: true, grace: undefined };
    this.#entries.set(id, entry);
    let failure: StreamFailure = 'reset';
    socket.on('data', (bytes: Buffer) => this.#input(id, { type: 'data', bytes }));
    socket.once('end', () => this.#input(id, { type: 'ended' }));
    socket.on('error', (error) => {
      failure = streamFailure(codeOf(error), entry.open);
    });
    // Node.js emits 'close' exactly once, after an error or after a normal end. Report the close only if it was
    // unexpected.
    socket.once('close', () => {
      this.#input(id, { type: 'failed', why: failure });
      clearTimeout(entry.grace);
      this.#lingering.delete(socket);
      this.#entries.delete(id);
      this.#outbound.delete(id);
    });
    return id;
  }

  #input(id: StreamId, input: StreamInput): void {
    if (this.#entries.get(id)?.live === true) this.#deliver(id, input);
  }

  /**
   * Allocates an ID for a stream that could not get a socket. The failure is reported asynchronously, unless the stream
   * is closed first.
   */
  #refuse(why: StreamFailure): StreamId {
    const id = this.#nextId();
    this.#refused.add(id);
    setImmediate(() => {
      if (this.#refused.delete(id)) this.#deliver(id, { type: 'failed', why });
    });
    return id;
  }
}
