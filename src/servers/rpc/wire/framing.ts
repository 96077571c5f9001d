import { assert } from '../../../base/assert.ts';
import { messageOf, WireError } from '../../../base/errors.ts';
import { ValueScan } from '../../../wire/scan.ts';
import { decodeValue } from './codec.ts';

/** Limits on one msgpack value. The limits are enforced before the value is decoded. */
export interface FrameLimits {
  readonly depth: number;
  /** Maximum size of the encoded value. */
  readonly bytes: number;
  /** Maximum total number of values nested inside one value, counted across all nesting levels. */
  readonly items: number;
}

/**
 * The maximum nesting depth. The deepest structure in use is members → member → tags. The limit is higher so that later
 * versions can nest more deeply.
 */
const MAX_DEPTH = 32;

/**
 * The limits for a client that has not authenticated yet. The limits are small, because such a client only needs to
 * send a handshake and a key.
 */
export const UNAUTHENTICATED_LIMITS: FrameLimits = { depth: MAX_DEPTH, bytes: 64 * 1024, items: 1024 };

/**
 * Limits for an authenticated client. The limits are large enough for a query that names every node of a very
 * large cluster.
 */
export const CLIENT_LIMITS: FrameLimits = { depth: MAX_DEPTH, bytes: 8 * 1024 * 1024, items: 128 * 1024 };

/** Limits on replies from an agent, sized for a member list of 100,000 nodes. */
export const AGENT_LIMITS: FrameLimits = {
  depth: MAX_DEPTH,
  bytes: 128 * 1024 * 1024,
  items: 8 * 1024 * 1024,
};

const NOTHING = new Uint8Array(0);

/** Splits a byte stream into decoded msgpack values. Costs O(bytes) regardless of the chunk boundaries. */
export class FrameReader {
  #limits: FrameLimits;
  #scan: ValueScan;
  /** The unread part of the last chunk. */
  #rest: Uint8Array = NOTHING;
  /** Holds the start of a value that spans several chunks. Only the first `#used` bytes are in use. */
  #partial = NOTHING;
  #used = 0;

  constructor(limits: FrameLimits) {
    this.#limits = limits;
    this.#scan = new ValueScan(0, 1, limits);
  }

  limit(limits: FrameLimits): void {
    this.#limits = limits;
    if (this.#used === 0) this.#scan = new ValueScan(0, 1, limits);
  }

  /** Adds a chunk of input, which is kept until it is read. Push the next chunk only after `next` returns undefined. */
  push(chunk: Uint8Array): void {
    assert(this.#rest.length === 0, 'a chunk may be pushed only after the previous chunk has been read');
    this.#rest = chunk;
  }

  /**
   * Returns the next complete value (null for msgpack nil), or undefined if more bytes are needed. Throws a WireError
   * (`ERR_RPC_FRAME`), after which the stream is unusable.
   */
  next(): unknown {
    const rest = this.#rest;
    if (rest.length === 0) return undefined;
    const before = this.#used;
    const bytes = before === 0 ? rest : this.#kept(rest);
    const length = before + rest.length;
    if (!this.#isComplete(bytes, length)) {
      if (before === 0) this.#kept(rest);
      this.#used = length;
      this.#rest = NOTHING;
      return undefined;
    }
    const { at, texts } = this.#scan;
    this.#rest = rest.subarray(at - before);
    this.#partial = NOTHING;
    this.#used = 0;
    this.#scan = new ValueScan(0, 1, this.#limits);
    return decodeValue(bytes.subarray(0, at), texts);
  }

  #isComplete(bytes: Uint8Array, length: number): boolean {
    const { bytes: maxBytes } = this.#limits;
    try {
      const isWhole = this.#scan.advance(bytes, length);
      if (this.#scan.at <= maxBytes) return isWhole;
    } catch (error) {
      throw new WireError('ERR_RPC_FRAME', `malformed frame: ${messageOf(error)}`);
    }
    const size = this.#scan.at;
    throw new WireError(
      'ERR_RPC_FRAME',
      `malformed frame: value of ${size} bytes; the limit is ${maxBytes} bytes`,
    );
  }

  /** Appends to the partial value, doubling the buffer as needed. */
  #kept(more: Uint8Array): Uint8Array {
    const needed = this.#used + more.length;
    if (needed > this.#partial.length) {
      const grown = new Uint8Array(Math.max(2 * this.#partial.length, needed));
      grown.set(this.#partial.subarray(0, this.#used));
      this.#partial = grown;
    }
    this.#partial.set(more, this.#used);
    return this.#partial;
  }
}
