// The transport's interface, and the mapping of system error codes to protocol failures and to Serf's messages.

import type {
  Address,
  DatagramFailure,
  NetworkEffects,
  StreamFailure,
  StreamId,
  StreamInput,
} from '../../base/machine.ts';

/**
 * Receives a transport's input. The transport calls these methods in a separate event loop turn, never while the
 * transport is performing an effect such as sending a datagram.
 */
export interface Ingress {
  /** `bytes` is valid only during the call. */
  datagram(from: Address, bytes: Uint8Array): void;
  /**
   * Receives a stream's events. The first event is `opened` or `accepted`, or `failed` if the stream never opens. Then
   * come `data` events, at most one `ended`, and at most one `failed`. No event follows `failed` or a call to
   * `closeStream`.
   */
  stream(id: StreamId, input: StreamInput): void;
  /** Reports that a datagram was passed to `sendDatagram` but did not leave this host. */
  undeliverable(to: Address, why: DatagramFailure): void;
}

/**
 * Sends and receives datagrams and streams on one port. An `ended` event does not close a stream. A stream is closed
 * only by a call to `closeStream` or by a `failed` event. Every implementation must pass test/contract/transport.ts.
 */
export interface Transport extends NetworkEffects {
  /**
   * Binds, then delivers input to `ingress`. After `signal` aborts, nothing is delivered and effects are ignored.
   * Rejects with ERR_BIND if binding fails, leaving nothing open. Call this method only once.
   */
  start(ingress: Ingress, signal: AbortSignal): Promise<void>;
  /** The bound port; 0 before `start` has resolved. */
  readonly localPort: number;
  /**
   * Resolves when the signal has aborted and every socket is closed. Resolves immediately if the transport was never
   * started.
   */
  stopped(): Promise<void>;
  /** Counts of traffic that this host rejected or dropped, by reason. */
  readonly counters: ReadonlyMap<string, number>;
}

const UNREACHABLE = new Set(['ENETUNREACH', 'EHOSTUNREACH', 'ENETDOWN', 'EHOSTDOWN']);

/** Error codes that mean this host has run out of file descriptors or memory. */
const NOTHING_FREE = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM']);

export function datagramFailure(code: string): DatagramFailure {
  if (UNREACHABLE.has(code)) return 'unreachable';
  return code === 'ECONNREFUSED' ? 'refused' : 'local';
}

/**
 * Classifies a stream error. While the stream is connecting, every error counts as `unreachable`, except a refused
 * connection or a local error.
 */
export function streamFailure(code: string, wasOpen: boolean): StreamFailure {
  if (wasOpen) return 'reset';
  if (NOTHING_FREE.has(code)) return 'local';
  if (code === 'ECONNREFUSED') return 'refused';
  return code === 'ECONNRESET' ? 'reset' : 'unreachable';
}
