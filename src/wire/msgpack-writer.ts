import { assert } from '../base/assert.ts';
import { bytesOfText, copyBytes } from '../base/bytes.ts';

const FIRST_CAPACITY = 65_536;
/** The maximum size of a buffer that is kept for reuse. A larger buffer is released after use. */
const KEPT_CAPACITY = 1_048_576;
/** Up to this many bytes, copying in a loop is faster than `Uint8Array.set`. */
const SHORT_RAW = 128;
const PAGE_BYTES = 8_192;
const WORD = 0x1_0000_0000;

/**
 * Writes the legacy msgpack dialect used for gossip (memberlist.md 1.3). Strings and bytes both use the raw format,
 * never str8 or bin. Non-negative integers use their shortest unsigned form.
 */
export class Writer {
  #buffer = Buffer.allocUnsafe(FIRST_CAPACITY);
  #at = 0;
  /** The memory that `pooledResult` allocates from. */
  #page = new Uint8Array(0);
  #pageAt = PAGE_BYTES;

  reset(): void {
    this.#at = 0;
    if (this.#buffer.length > KEPT_CAPACITY) this.#buffer = Buffer.allocUnsafe(FIRST_CAPACITY);
  }

  result(): Uint8Array {
    return copyBytes(this.#buffer, 0, this.#at);
  }

  /**
   * Copies the output into a shared memory page. Use this method only for short-lived data, because the result prevents
   * the whole page from being freed.
   */
  pooledResult(): Uint8Array {
    const length = this.#at;
    if (length > PAGE_BYTES / 8) return this.result();
    if (this.#pageAt + length > PAGE_BYTES) {
      this.#page = new Uint8Array(PAGE_BYTES);
      this.#pageAt = 0;
    }
    const out = this.#page.subarray(this.#pageAt, this.#pageAt + length);
    this.#pageAt += length;
    const buffer = this.#buffer;
    for (let i = 0; i < length; i += 1) out[i] = buffer[i] as number;
    return out;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#at++] = value;
  }

  raw(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#reserve(length);
    const buffer = this.#buffer;
    const at = this.#at;
    if (length > SHORT_RAW) buffer.set(bytes, at);
    else for (let i = 0; i < length; i += 1) buffer[at + i] = bytes[i] as number;
    this.#at = at + length;
  }

  nil(): void {
    this.byte(0xc0);
  }

  boolean(value: boolean): void {
    this.byte(value ? 0xc3 : 0xc2);
  }

  integer(value: number): void {
    if (!Number.isSafeInteger(value))
      assert(false, `${value} is not a safe integer, so it cannot be encoded`);
    if (value >= -0x20 && value < 0x80) {
      this.byte(value & 0xff);
      return;
    }
    this.#reserve(9);
    const at = this.#at;
    const buffer = this.#buffer;
    const negative = value < 0;
    const size = negative ? negativeSize(value) : positiveSize(value);
    buffer[at] = (negative ? 0xd0 : 0xcc) + 31 - Math.clz32(size);
    if (size === 8) {
      buffer.writeUInt32BE(Math.floor(value / WORD) >>> 0, at + 1);
      buffer.writeUInt32BE(value >>> 0, at + 5);
    } else if (negative) {
      buffer.writeIntBE(value, at + 1, size);
    } else {
      buffer.writeUIntBE(value, at + 1, size);
    }
    this.#at = at + 1 + size;
  }

  /** Writes a 64-bit integer that is too large for the `integer` method. */
  word(value: bigint): void {
    this.#reserve(9);
    this.#buffer[this.#at] = 0xcf;
    this.#buffer.writeBigUInt64BE(value, this.#at + 1);
    this.#at += 9;
  }

  /** Writes a float. The value always takes eight bytes, like a float64 in Go. */
  float(value: number): void {
    this.#reserve(9);
    this.#buffer[this.#at] = 0xcb;
    this.#buffer.writeDoubleBE(value, this.#at + 1);
    this.#at += 9;
  }

  /** Writes a string, restoring any invalid UTF-8 that `textOfBytes` preserved. */
  text(value: string): void {
    const length = value.length;
    if (length < 32) {
      this.#reserve(length + 1);
      const buffer = this.#buffer;
      const at = this.#at + 1;
      let i = 0;
      for (; i < length; i += 1) {
        const unit = value.charCodeAt(i);
        if (unit >= 0x80) break;
        buffer[at + i] = unit;
      }
      if (i === length) {
        buffer[at - 1] = 0xa0 + length;
        this.#at = at + length;
        return;
      }
    }
    this.bytes(bytesOfText(value));
  }

  /** Writes a byte array, preceded by a header in msgpack's legacy raw format. */
  bytes(value: Uint8Array): void {
    this.#header(value.length, 0xa0, 32, 0xda);
    this.raw(value);
  }

  /** Writes an array header. The caller must then write `count` values. */
  array(count: number): void {
    this.#header(count, 0x90, 16, 0xdc);
  }

  /** Writes a map header. The caller must then write `count` key-value pairs. */
  map(count: number): void {
    this.#header(count, 0x80, 16, 0xde);
  }

  /**
   * Writes the shortest possible header. If `count` is below `fixLimit`, uses the one-byte format `fix`. Otherwise,
   * uses the format `wide` for a 16-bit count, or the format `wide + 1` for a 32-bit count.
   */
  #header(count: number, fix: number, fixLimit: number, wide: number): void {
    this.#reserve(5);
    if (count < fixLimit) {
      this.#buffer[this.#at++] = fix + count;
    } else if (count < 0x1_0000) {
      this.#buffer[this.#at] = wide;
      this.#at = this.#buffer.writeUInt16BE(count, this.#at + 1);
    } else {
      this.#buffer[this.#at] = wide + 1;
      this.#at = this.#buffer.writeUInt32BE(count, this.#at + 1);
    }
  }

  #reserve(length: number): void {
    const needed = this.#at + length;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.#buffer.length));
    grown.set(this.#buffer.subarray(0, this.#at));
    this.#buffer = grown;
  }
}

function positiveSize(value: number): number {
  // biome-ignore lint/style/noNestedTernary: on the packet path; maps a range to a size
  return value <= 0xff ? 1 : value <= 0xffff ? 2 : value < WORD ? 4 : 8;
}

function negativeSize(value: number): number {
  // biome-ignore lint/style/noNestedTernary: on the packet path; maps a range to a size
  return value >= -0x80 ? 1 : value >= -0x8000 ? 2 : value >= -0x8000_0000 ? 4 : 8;
}
