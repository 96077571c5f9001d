import type { Counters } from '../../../base/counters.ts';
import { isUnsupported } from '../../../base/direct.ts';
import type { CodedError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Copy } from './copy.ts';
import { decodeMessage, encodeMessage, type SyncMessage } from './messages.ts';
import type { Replica } from './replica.ts';

export const MAX_CONCURRENT_EXCHANGES = 16;

/** The state of the peer after an exchange. */
export interface PeerState {
  readonly copy: Copy;
  readonly isCurrent: boolean;
  /** The writer ID in the request. The reply does not say whether the writes of another writer are saved. */
  readonly writer: string;
  /** See `SyncMessage.savedSeq`. */
  readonly savedSeq: number | undefined;
}

export type ExchangeResult = PeerState | 'unsupported' | 'failed';

export type RequestSettled = (now: Millis, reply: Uint8Array | CodedError) => void;

export interface ExchangeParts {
  readonly replica: Replica;
  readonly counters: Counters;
  isCurrent(): boolean;
  /** Sends a request. The implementation must call `settled` exactly once, and only after `request` has returned. */
  request(member: string, payload: Uint8Array, settled: RequestSettled): void;
  /** Applies a peer's reply to the replica. */
  receive(now: Millis, message: SyncMessage): void;
  finished(now: Millis, member: string, result: ExchangeResult): void;
}

/**
 * Runs the exchanges that this member starts. An exchange leaves both members with the same copy. The exchange takes
 * one request, or two requests if the peer needs the whole copy. The queue holds each member at most once.
 */
export class Exchanges {
  readonly #parts: ExchangeParts;
  readonly #queued = new Set<string>();
  readonly #running = new Set<string>();

  constructor(parts: ExchangeParts) {
    this.#parts = parts;
  }

  /**
   * Queues an exchange with each member. A member is queued even if an exchange with that member is in progress,
   * because that exchange may not include the latest write.
   */
  add(members: Iterable<string>): void {
    for (const member of members) this.#queued.add(member);
    for (const member of this.#queued) {
      if (this.#running.size >= MAX_CONCURRENT_EXCHANGES) return;
      if (this.#running.has(member)) continue;
      this.#queued.delete(member);
      this.#running.add(member);
      this.#send(member, false);
    }
  }

  #send(member: string, sendsCopy: boolean): void {
    const { replica, counters, isCurrent, request, receive } = this.#parts;
    const { copy: sent, age, lastWrite, writerId: writer } = replica;
    const content = sendsCopy ? { copy: sent } : { write: lastWrite };
    counters.add('settings-requests');
    const payload = encodeMessage({ digest: sent.digest, age, isCurrent: isCurrent(), writer, ...content });
    request(member, payload, (now, bytes) => {
      if (!(bytes instanceof Uint8Array)) {
        counters.add('settings-requests-failed');
        this.#finish(now, member, isUnsupported(bytes) ? 'unsupported' : 'failed');
        return;
      }
      const reply = decodeMessage(bytes);
      const copy = reply?.digest === sent.digest ? sent : reply?.copy;
      if (reply === undefined || copy === undefined) {
        counters.add('drop:settings-message');
        this.#finish(now, member, 'failed');
        return;
      }
      receive(now, reply);
      if (!sendsCopy && copy !== sent && copy.digest !== replica.copy.digest) this.#send(member, true);
      else this.#finish(now, member, { copy, isCurrent: reply.isCurrent, writer, savedSeq: reply.savedSeq });
    });
  }

  #finish(now: Millis, member: string, result: ExchangeResult): void {
    this.#running.delete(member);
    this.#parts.finished(now, member, result);
    this.add([]);
  }
}
