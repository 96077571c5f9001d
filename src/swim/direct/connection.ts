import { bytesOfText, NO_BYTES, textOfBytes } from '../../base/bytes.ts';
import type { DeadlineSlot } from '../../base/deadlines.ts';
import { CodedError, WireError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { type DirectRecord, decodeCount, encodeCount, MAX_RECORD_BODY_BYTES, RecordType } from './records.ts';

/** The flow control window: the maximum number of bytes that have been sent but not yet consumed by the reader. */
export const WINDOW_BYTES = 256 * 1024;
/** A connection fails if the peer is silent for this many keepalive intervals. */
const MAX_SILENT_INTERVALS = 3;
const MAX_REASON_BYTES = 1_024;

/** Carries the records of a connection, over TCP or within this node. */
export interface Link {
  send(now: Millis, record: DirectRecord): void;
  /** Called exactly once, when the connection has finished or failed. */
  close(now: Millis): void;
}

/** Receives the events of a connection, inside the state machine. No event follows `failed`. */
export interface ConnectionEvents {
  /**
   * Delivers data. The listener may keep `bytes`. The listener must call `consumed`. Otherwise, the peer stops sending
   * when the flow control window is full.
   */
  data(now: Millis, bytes: Uint8Array): void;
  /** The peer has sent all of its data. */
  ended(now: Millis): void;
  /** The whole body has been sent. */
  drained?(now: Millis): void;
  failed(now: Millis, error: CodedError): void;
}

/** Called once when a connection is established. The callback returns the listener for the connection's events. */
export type Established = (now: Millis, connection: Connection) => ConnectionEvents;

/** Carries one body in each direction, with flow control and keepalives (direct.md 4). */
export class Connection {
  readonly member: string;
  readonly #context: SwimContext;
  readonly #link: Link;
  readonly #established: Established;
  readonly #keepalive: DeadlineSlot;
  #events: ConnectionEvents | undefined;
  #unsent: Uint8Array = NO_BYTES;
  #sendCredit = WINDOW_BYTES;
  #receiveCredit = WINDOW_BYTES;
  /** The number of bytes that the reader has consumed since the last credit record was sent to the peer. */
  #consumed = 0;
  #output: 'open' | 'ending' | 'ended' = 'open';
  #hasInputEnded = false;
  #isClosed = false;
  #silentIntervals = 0;

  /**
   * The accepting side treats the connection as established only when the first record arrives. That record proves that
   * the handshake was not a replay.
   */
  constructor(now: Millis, context: SwimContext, member: string, link: Link, established: Established) {
    this.member = member;
    this.#context = context;
    this.#link = link;
    this.#established = established;
    this.#keepalive = context.deadlines.slot((at) => this.#keepAlive(at));
    this.#keepalive.set(now + context.config.tcpTimeoutMs);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Establishes the connection on the dialling side, and sends the first record. */
  start(now: Millis): void {
    this.#sendCreditRecord(now);
    this.#events = this.#established(now, this);
  }

  /**
   * Sends the body and then ends the output. The caller must not modify the body afterwards. The connection closes when
   * both sides have ended their output.
   */
  send(now: Millis, body: Uint8Array): void {
    if (this.#isClosed || this.#output !== 'open') return;
    this.#unsent = body;
    this.#output = 'ending';
    this.#flush(now);
  }

  /** Reports that the reader has processed some bytes, which allows the peer to send more. */
  consumed(now: Millis, count: number): void {
    this.#consumed += count;
    if (!this.#isClosed && !this.#hasInputEnded && this.#consumed >= WINDOW_BYTES / 2)
      this.#sendCreditRecord(now);
  }

  /** Discards the queued data and closes the connection. The peer receives `reason`; the local listener is not called. */
  abort(now: Millis, reason: string): void {
    if (this.#isClosed) return;
    this.#link.send(now, { type: RecordType.abort, body: bytesOfText(reason).subarray(0, MAX_REASON_BYTES) });
    this.#close(now);
  }

  /** Handles a record from the link. Throws WireError. */
  receive(now: Millis, { type, body }: DirectRecord): void {
    this.#events ??= this.#isClosed ? undefined : this.#established(now, this);
    if (this.#isClosed) return;
    this.#silentIntervals = 0;
    if (type === RecordType.credit) {
      this.#sendCredit += decodeCount(body);
      if (this.#sendCredit > WINDOW_BYTES)
        throw new WireError(
          'direct-record',
          'the peer granted more flow control credit than the window size allows',
        );
      if (this.#unsent.length > 0) this.#flush(now);
    } else if (type === RecordType.abort) {
      const reason = JSON.stringify(textOfBytes(body.subarray(0, MAX_REASON_BYTES)));
      this.#fail(
        now,
        new CodedError('ERR_DIRECT_ABORTED', `'${this.member}' aborted the exchange: ${reason}`),
      );
    } else this.#input(now, type, body);
  }

  /** Reports that the link has broken. */
  broken(now: Millis, why: string): void {
    if (this.#isClosed) return;
    this.#context.counters.add('direct-connections-interrupted');
    const text = `The connection to '${this.member}' was interrupted: ${why}.`;
    this.#fail(now, new CodedError('ERR_DIRECT_INTERRUPTED', text));
  }

  #input(now: Millis, type: number, body: Uint8Array): void {
    if (this.#hasInputEnded || (type !== RecordType.data && type !== RecordType.end)) {
      throw new WireError('direct-record', `a record of type ${type} was not expected`);
    }
    if (type === RecordType.end) {
      this.#hasInputEnded = true;
      if (this.#output === 'ended') this.#close(now);
      this.#events?.ended(now);
      return;
    }
    // Reject empty records. Empty records use no flow control credit, so a peer could queue them without limit.
    if (body.length === 0 || body.length > this.#receiveCredit) {
      throw new WireError('direct-record', 'a data record is empty or exceeds the flow control window');
    }
    this.#receiveCredit -= body.length;
    this.#events?.data(now, body);
  }

  #flush(now: Millis): void {
    while (this.#unsent.length > 0) {
      if (this.#sendCredit === 0) return;
      const body = this.#unsent.subarray(0, Math.min(this.#sendCredit, MAX_RECORD_BODY_BYTES));
      this.#unsent = this.#unsent.subarray(body.length);
      this.#sendCredit -= body.length;
      this.#link.send(now, { type: RecordType.data, body });
    }
    this.#output = 'ended';
    this.#link.send(now, { type: RecordType.end, body: NO_BYTES });
    if (this.#hasInputEnded) this.#close(now);
    this.#events?.drained?.(now);
  }

  /** Sends a credit record. The record also serves as a keepalive, in which case it may grant 0 bytes. */
  #sendCreditRecord(now: Millis): void {
    this.#link.send(now, { type: RecordType.credit, body: encodeCount(this.#consumed) });
    this.#receiveCredit += this.#consumed;
    this.#consumed = 0;
  }

  #keepAlive(now: Millis): void {
    this.#silentIntervals += 1;
    if (this.#events === undefined || this.#silentIntervals > MAX_SILENT_INTERVALS) {
      this.broken(now, 'the member stopped responding');
      return;
    }
    this.#sendCreditRecord(now);
    this.#keepalive.set(now + this.#context.config.tcpTimeoutMs);
  }

  #fail(now: Millis, error: CodedError): void {
    this.#close(now);
    this.#events?.failed(now, error);
  }

  #close(now: Millis): void {
    this.#isClosed = true;
    this.#unsent = NO_BYTES;
    this.#keepalive.cancel();
    this.#link.close(now);
  }
}
