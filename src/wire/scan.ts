import { WireError } from '../base/errors.ts';

/** The maximum nesting depth of a value, as in go-msgpack. */
export const MAX_DEPTH = 1024;

/** Limits that are checked before a value is decoded. */
export interface ScanLimits {
  readonly depth: number;
  /**
   * The maximum number of values, including containers. The limit is needed because an empty map takes one byte on the
   * wire but about 100 bytes in memory.
   */
  readonly items: number;
}

/** The location of a string: the offsets of its header and content, and the content's length. */
export interface TextSpan {
  readonly head: number;
  readonly content: number;
  readonly length: number;
}

/**
 * Finds the end of a msgpack value without decoding it. The scan resumes when more bytes arrive, so the total work is
 * linear. Throws WireError `msgpack-depth` or `msgpack-type` (for byte 0xc1).
 */
export class ValueScan {
  #at: number;
  /**
   * For each container that is not complete yet, the number of values that remain to be scanned. The outermost
   * container comes first.
   */
  readonly #remaining: number[];
  readonly #limits: ScanLimits | undefined;
  #items = 1;
  /**
   * The strings that the scan has found so far, in order. The strings are collected only if the constructor received
   * `limits`.
   */
  readonly texts: TextSpan[] = [];

  /**
   * @param from the offset of the first byte
   * @param count the number of consecutive values to scan
   * @param limits if given, the scan throws WireError `msgpack-items` for too many values, and `msgpack-type` for an
   * extension type
   */
  constructor(from: number, count = 1, limits?: ScanLimits) {
    this.#at = from;
    this.#remaining = [count];
    this.#limits = limits;
  }

  /**
   * The current offset, which may lie beyond the bytes received so far. Once `advance` has returned true, this offset
   * is the end of the value.
   */
  get at(): number {
    return this.#at;
  }

  /** Continues the scan over the first `length` bytes. Returns true once the value is complete. */
  advance(bytes: Uint8Array, length: number): boolean {
    const remaining = this.#remaining;
    while (remaining.length > 0) {
      const top = remaining.length - 1;
      if (remaining[top] === 0) {
        remaining.pop();
        continue;
      }
      const at = this.#at;
      if (at >= length) return false;
      const head = bytes[at] as number;
      if (head === 0xc1 || (this.#limits !== undefined && isExtension(head))) {
        throw new WireError(
          'msgpack-type',
          `byte 0x${head.toString(16)} is not a MessagePack type that this protocol supports`,
        );
      }
      const lengthBytes = LENGTH_BYTES[head] as number;
      const content = at + 1 + lengthBytes;
      if (content > length) return false;
      remaining[top] = (remaining[top] as number) - 1;
      const count = lengthAt(bytes, at, lengthBytes);
      const each = valuesEach(head);
      this.#at = content + (FIXED_BYTES[head] as number) + (each === 0 ? count : 0);
      if (this.#limits !== undefined && isText(head)) this.texts.push({ head: at, content, length: count });
      if (each * count > 0) this.#open(each * count);
    }
    return this.#at <= length;
  }

  #open(inner: number): void {
    const { depth, items } = this.#limits ?? { depth: MAX_DEPTH, items: Number.POSITIVE_INFINITY };
    if (this.#remaining.length > depth) throw new WireError('msgpack-depth', `more than ${depth} levels`);
    this.#items += inner;
    if (this.#items > items)
      throw new WireError('msgpack-items', `more than ${items} values inside one MessagePack value`);
    this.#remaining.push(inner);
  }
}

function isText(head: number): boolean {
  return (head & 0xe0) === 0xa0 || (head >= 0xd9 && head <= 0xdb);
}

function isExtension(head: number): boolean {
  return (head >= 0xc7 && head <= 0xc9) || (head >= 0xd4 && head <= 0xd8);
}

/** The size of the length field, indexed by a value's first byte. */
const LENGTH_BYTES = byHead({
  1: [0xc4, 0xc7, 0xd9],
  2: [0xc5, 0xc8, 0xda, 0xdc, 0xde],
  4: [0xc6, 0xc9, 0xdb, 0xdd, 0xdf],
});

/**
 * The size of a value's fixed-length part, indexed by the value's first byte. The fixed-length part is a number, the
 * type of an extension, or the type and data of a fixext.
 */
const FIXED_BYTES = byHead({
  1: [0xc7, 0xc8, 0xc9, 0xcc, 0xd0],
  2: [0xcd, 0xd1, 0xd4],
  3: [0xd5],
  4: [0xca, 0xce, 0xd2],
  5: [0xd6],
  8: [0xcb, 0xcf, 0xd3],
  9: [0xd7],
  17: [0xd8],
});

function byHead(sizes: Readonly<Record<number, readonly number[]>>): Uint8Array {
  const table = new Uint8Array(256);
  for (const [size, heads] of Object.entries(sizes)) for (const head of heads) table[head] = Number(size);
  return table;
}

/**
 * Returns the number of nested values per element: 2 for a map (key and value), 1 for an array, and 0 for other types.
 */
function valuesEach(head: number): number {
  if (head >= 0x80 && head <= 0x9f) return head < 0x90 ? 2 : 1;
  // biome-ignore lint/style/noNestedTernary: on the packet path; maps a type byte to a count
  return head < 0xdc || head > 0xdf ? 0 : head < 0xde ? 1 : 2;
}

/**
 * Returns the length of the value at offset `at`. The length is read from the value's first byte or from the value's
 * length field.
 */
function lengthAt(bytes: Uint8Array, at: number, lengthBytes: number): number {
  const head = bytes[at] as number;
  if (lengthBytes === 0) return head < 0x80 || head > 0xbf ? 0 : head & (head < 0xa0 ? 0x0f : 0x1f);
  let length = 0;
  for (let i = 1; i <= lengthBytes; i += 1) length = length * 0x100 + (bytes[at + i] as number);
  return length;
}
