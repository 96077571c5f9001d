import { asBuffer, equalBytes, NO_BYTES } from '../../base/bytes.ts';
import { WireError } from '../../base/errors.ts';
import type { Random } from '../../base/random.ts';
import { type EnvelopeConfig, openPacket, sealPacket } from '../../wire/envelope.ts';
import { NONCE_BYTES } from './frames.ts';

/**
 * The types of the records on a TCP connection (direct.md 4). None of these types is a memberlist message type, so an
 * encrypted record cannot be replayed as a gossip datagram.
 */
export const RecordType = { data: 0xd0, credit: 0xd1, end: 0xd2, abort: 0xd3 } as const;

export interface DirectRecord {
  readonly type: number;
  readonly body: Uint8Array;
}

export const MAX_RECORD_BODY_BYTES = 64 * 1024;
const LENGTH_BYTES = 4;
const SEQ_BYTES = 6;
const SEQ_AT = 1 + NONCE_BYTES;
const HEADER_BYTES = SEQ_AT + SEQ_BYTES;
/** The maximum size of a sealed record: the largest body plus the header and the encryption overhead. */
const MAX_SEALED_BYTES = MAX_RECORD_BODY_BYTES + 128;

/** The nonces that the two ends of a connection chose in its handshake. */
export interface Nonces {
  readonly local: Uint8Array;
  readonly remote: Uint8Array;
}

/**
 * Encodes and decodes the records of one connection, and handles the encryption of these records. Each record contains
 * the receiver's nonce and a sequence number. A record therefore cannot be replayed at another position, in the other
 * direction or on another connection.
 */
export class RecordCodec {
  readonly #envelope: EnvelopeConfig;
  readonly #random: Random;
  readonly #nonces: Nonces;
  #sent = 0;
  #received = 0;
  /**
   * `#part` holds the length prefix or the record that is being received. `#filled` counts the bytes received so far.
   */
  #part = Buffer.alloc(LENGTH_BYTES);
  #filled = 0;
  #isLength = true;

  constructor(envelope: EnvelopeConfig, random: Random, nonces: Nonces) {
    // Records omit the label, because the handshake has already checked the label. Records use the node's live keyring,
    // so a key rotation also applies to open connections.
    this.#envelope = { ...envelope, label: NO_BYTES, compression: false };
    this.#random = random;
    this.#nonces = nonces;
  }

  seal({ type, body }: DirectRecord): Uint8Array {
    const plain = Buffer.alloc(HEADER_BYTES + body.length);
    plain[0] = type;
    plain.set(this.#nonces.remote, 1);
    plain.writeUIntBE(this.#sent, SEQ_AT, SEQ_BYTES);
    plain.set(body, HEADER_BYTES);
    this.#sent += 1;
    const sealed = sealPacket(plain, this.#envelope, { crc: false, owned: true }, this.#random);
    return Buffer.concat([encodeCount(sealed.length), sealed]);
  }

  /** Adds received bytes, and yields each record that is now complete. After a WireError, the connection is unusable. */
  *open(chunk: Uint8Array): Generator<DirectRecord> {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + this.#part.length - this.#filled);
      this.#part.set(piece, this.#filled);
      this.#filled += piece.length;
      at += piece.length;
      if (this.#filled < this.#part.length) return;
      const part = this.#part;
      const wasLength = this.#isLength;
      this.#part = Buffer.alloc(wasLength ? sealedLength(part) : LENGTH_BYTES);
      this.#filled = 0;
      this.#isLength = !wasLength;
      if (!wasLength) yield this.#unseal(part);
    }
  }

  #unseal(sealed: Uint8Array): DirectRecord {
    const plain = asBuffer(openPacket(sealed, this.#envelope));
    if (
      plain.length < HEADER_BYTES ||
      !equalBytes(plain.subarray(1, SEQ_AT), this.#nonces.local) ||
      plain.readUIntBE(SEQ_AT, SEQ_BYTES) !== this.#received
    ) {
      throw new WireError('direct-replay', 'a record belongs to another connection or is out of order');
    }
    this.#received += 1;
    return { type: plain.readUInt8(0), body: plain.subarray(HEADER_BYTES) };
  }
}

function sealedLength(prefix: Uint8Array): number {
  const length = decodeCount(prefix);
  if (length < HEADER_BYTES || length > MAX_SEALED_BYTES) {
    throw new WireError('direct-record', `a record has the invalid length ${length}`);
  }
  return length;
}

/** Encodes a number of bytes, as used in length prefixes and credit records. */
export function encodeCount(count: number): Uint8Array {
  const bytes = Buffer.alloc(LENGTH_BYTES);
  bytes.writeUInt32BE(count);
  return bytes;
}

export function decodeCount(bytes: Uint8Array): number {
  if (bytes.length !== LENGTH_BYTES)
    throw new WireError('direct-record', 'a length field has the wrong size');
  return asBuffer(bytes).readUInt32BE();
}
