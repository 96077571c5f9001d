// Compound messages, which pack several messages into one datagram (memberlist.md 1.5).

import { assert } from '../base/assert.ts';
import { WireError } from '../base/errors.ts';
import { MessageType } from './message-type.ts';

/**
 * The maximum number of parts that this node sends in one compound message. Versions of memberlist before 0.2.4 misread
 * a message with 128 or more parts.
 */
export const MAX_COMPOUND_PARTS = 127;
/** The overhead per compound: the type byte and the part count. */
export const COMPOUND_HEADER_BYTES = 2;
/** The overhead per part: its length field. */
export const COMPOUND_PART_BYTES = 2;

const MAX_PART_BYTES = 0xffff;

/**
 * The parts of a received compound message, as views of the input. `truncated` is the number of parts lost because the
 * message was truncated.
 */
export interface Compound {
  readonly parts: readonly Uint8Array[];
  readonly truncated: number;
}

/** Encodes at most MAX_COMPOUND_PARTS messages as a compound, including its type byte. */
export function encodeCompound(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length > MAX_COMPOUND_PARTS) assert(false, `compound of ${parts.length} parts`);
  let size = COMPOUND_HEADER_BYTES;
  for (const part of parts) size += COMPOUND_PART_BYTES + part.length;
  const out = new Uint8Array(size);
  out[0] = MessageType.compound;
  out[1] = parts.length;
  let lengthAt = COMPOUND_HEADER_BYTES;
  let at = COMPOUND_HEADER_BYTES + COMPOUND_PART_BYTES * parts.length;
  for (const part of parts) {
    if (part.length > MAX_PART_BYTES) assert(false, `compound part of ${part.length} bytes`);
    out[lengthAt] = part.length >>> 8;
    out[lengthAt + 1] = part.length;
    lengthAt += COMPOUND_PART_BYTES;
    out.set(part, at);
    at += part.length;
  }
  return out;
}

/**
 * Splits a compound's body, which follows the type byte. Decoding stops at the first truncated part and returns the
 * earlier parts. Empty parts are kept, and trailing bytes are ignored. Throws WireError `compound-truncated` if the
 * list of lengths is incomplete.
 */
export function decodeCompound(body: Uint8Array): Compound {
  const count = body[0];
  if (count === undefined) throw new WireError('compound-truncated', 'missing compound length byte');
  let at = 1 + COMPOUND_PART_BYTES * count;
  if (body.length < at) throw new WireError('compound-truncated', 'truncated len slice');
  const parts: Uint8Array[] = [];
  for (let i = 0; i < count; i += 1) {
    const lengthAt = 1 + COMPOUND_PART_BYTES * i;
    const end = at + (((body[lengthAt] as number) << 8) | (body[lengthAt + 1] as number));
    if (end > body.length) return { parts, truncated: count - i };
    parts.push(body.subarray(at, end));
    at = end;
  }
  return { parts, truncated: 0 };
}
