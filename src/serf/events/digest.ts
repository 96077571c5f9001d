// The hashes and messages with which two agents compare their user events (docs/protocol/event-repair.md).

import { bytesOfText, NO_BYTES } from '../../base/bytes.ts';
import { type LamportTime, laterOf, movedBy, slotOf } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import { FNV_OFFSET } from '../../base/name-hash.ts';
import { arrayOf, bytes, decode, encode, structOf, u32, u64 } from '../../wire/msgpack.ts';
import type { EventBody } from '../messages.ts';

/** The maximum number of Lamport times in a digest or a repair request. The limit bounds the cost of a comparison. */
export const MAX_DIGEST_TIMES = 1_024;

/** Describes the events of `count` consecutive Lamport times, starting at `from`. */
const digestKind = structOf({ from: ['F', u64], hash: ['H', u32], count: ['N', u32] });
export type Digest = typeof digestKind.zero;

/** The requester's hash for each Lamport time, starting at `from`. */
const requestKind = structOf({ from: ['From', u64], hashes: ['Hashes', arrayOf(u32)] });
export type RepairRequest = typeof requestKind.zero;

/**
 * Complete user event messages, and their ages in seconds. The ages are separate, because the receiver gossips each
 * message unchanged, and a larger message might not fit in a datagram.
 */
const replyKind = structOf({ events: ['Events', arrayOf(bytes)], ages: ['Ages', arrayOf(u32)] });
type RepairReply = typeof replyKind.zero;

/** The decoders throw WireError. */
export const encodeDigest = (digest: Digest): Uint8Array => encode(digestKind, digest);
export const decodeDigest = (input: Uint8Array): Digest => decode(digestKind, input);
export const encodeRepairRequest = (request: RepairRequest): Uint8Array => encode(requestKind, request);
export const decodeRepairRequest = (input: Uint8Array): RepairRequest => decode(requestKind, input);
export const encodeRepairReply = (reply: RepairReply): Uint8Array => encode(replyKind, reply);
export const decodeRepairReply = (input: Uint8Array): RepairReply => decode(replyKind, input);

const FNV_PRIME = 0x0100_0193;

/** Combines hashes. The order does not matter, and combining the hashes of two sets cancels their common events. */
export function combined(hashes: readonly number[]): number {
  return hashes.reduce((all, hash) => all ^ hash, 0) >>> 0;
}

/** Hashes the fields that identify an event, with FNV-1a and the MurmurHash3 finalizer. */
export function hashEvent(ltime: LamportTime, { name, payload }: EventBody): number {
  const nameBytes = bytesOfText(name);
  let hash = Math.imul(FNV_OFFSET ^ slotOf(ltime, 2 ** 32), FNV_PRIME);
  hash = Math.imul(hash ^ nameBytes.length, FNV_PRIME);
  for (const part of [nameBytes, payload ?? NO_BYTES]) {
    for (const byte of part) hash = Math.imul(hash ^ byte, FNV_PRIME);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Arrivals are grouped into this many steps per settling time, which bounds the number of pending steps. */
const MAX_STEPS = 10;

/**
 * Tracks the Lamport times of settled events. An event is settled once gossip has had time to deliver it to every
 * member. A digest covers only settled events, so that an event in flight does not cause a repair.
 */
export class SettledTimes {
  readonly #settleMs: Millis;
  readonly #pending: { readonly at: Millis; end: LamportTime }[] = [];
  #end: LamportTime = 0;
  #lastArrival: Millis = Number.NEGATIVE_INFINITY;

  constructor(settleMs: Millis) {
    this.#settleMs = settleMs;
  }

  get lastArrival(): Millis {
    return this.#lastArrival;
  }

  arrived(now: Millis, ltime: LamportTime): void {
    this.end(now);
    this.#lastArrival = now;
    const end = movedBy(ltime, 1);
    const step = this.#pending.at(-1);
    if (step !== undefined && now < step.at + this.#settleMs / MAX_STEPS) step.end = laterOf(step.end, end);
    else this.#pending.push({ at: now, end });
  }

  /** Returns the Lamport time after the newest settled event, or 0 if no event has settled. */
  end(now: Millis): LamportTime {
    for (let step = this.#pending[0]; step && now >= step.at + this.#settleMs; step = this.#pending[0]) {
      this.#end = laterOf(this.#end, step.end);
      this.#pending.shift();
    }
    return this.#end;
  }
}
