// Encodes and decodes the msgpack dialect that gossip uses. Each message is defined by a `struct` table, which gives
// each field's key on the wire and the field's kind. The encoder and the decoder use the same table (memberlist.md
// 1.2-1.4, serf.md 1).
//
//     const join = struct<JoinIntent>({ ltime: ['LTime', u64], node: ['Node', text] });
//     encode(join, { ltime: 3, node: 'a' }, MessageType.join);
//     decode(join, bytes, 1);

import { equalBytes, NO_BYTES } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import type { LamportTime } from '../base/lamport-time.ts';
import { Reader } from './msgpack-reader.ts';
import { Writer } from './msgpack-writer.ts';

export interface Kind<T> {
  /** The value of an absent or nil field. */
  readonly zero: T;
  read(from: Reader): T;
  write(to: Writer, value: T): void;
  /** True if the value counts as empty. A field that is marked omit-empty is not written if its value is empty. */
  isEmpty(value: T): boolean;
}

/**
 * Describes a field of a struct. The first two elements are the field's key on the wire and the field's kind. With the
 * optional third element, the field is omitted if it has its zero value.
 */
export type Field<T> = readonly [key: string, kind: Kind<T>, omit?: 'omit-empty'];

/**
 * The fields of `T`, in the order of their declaration in Go. A struct that is encoded as an array uses the same order.
 */
export type FieldTable<T> = { readonly [P in keyof T]-?: Field<T[P]> };

/** A string. Invalid UTF-8 is preserved (see `textOfBytes`). */
export const text: Kind<string> = {
  zero: '',
  read: (from) => from.text(),
  write: (to, value) => to.text(value),
  isEmpty: (value) => value === '',
};

/** A byte array. Nil is read as an empty array. An empty array is written as a zero-length string (0xa0). */
export const bytes: Kind<Uint8Array> = {
  zero: NO_BYTES,
  read: (from) => from.bytes() ?? NO_BYTES,
  write: (to, value) => to.bytes(value),
  isEmpty: (value) => value.length === 0,
};

/**
 * A byte array. Nil is read as an empty array. An empty array is written as nil, which is how Go writes an unset slice.
 */
export const bytesEmptyAsNil: Kind<Uint8Array> = {
  ...bytes,
  write: (to, value) => (value.length === 0 ? to.nil() : to.bytes(value)),
};

/** A byte array that may be nil. Nil corresponds to `null` and is distinct from an empty array. */
export const bytesOrNull: Kind<Uint8Array | null> = {
  zero: null,
  read: (from) => from.bytes(),
  write: (to, value) => (value === null ? to.nil() : to.bytes(value)),
  isEmpty: (value) => value === null || value.length === 0,
};

export const bool: Kind<boolean> = {
  zero: false,
  read: (from) => from.boolean(),
  write: (to, value) => to.boolean(value),
  isEmpty: (value) => !value,
};

/** A double. The reader accepts any numeric format, and also accepts NaN and infinite values. */
export const f64: Kind<number> = {
  zero: 0,
  read: (from) => from.float(),
  write: (to, value) => to.float(value),
  isEmpty: (value) => value === 0,
};

/** An unsigned integer from 0 to `max`. An integer outside this range causes WireError `msgpack-range`. */
function unsigned(max: number): Kind<number> {
  return {
    zero: 0,
    read: (from) => {
      const value = from.integer(false);
      if (value < 0 || value > max) throw new WireError('msgpack-range', `integer outside 0..${max}`);
      return value;
    },
    write: (to, value) => to.integer(value),
    isEmpty: (value) => value === 0,
  };
}

export const u8: Kind<number> = unsigned(0xff);
export const u16: Kind<number> = unsigned(0xffff);
export const u32: Kind<number> = unsigned(0xffff_ffff);

/** A Lamport time. Every 64-bit value is read and written without loss of precision. */
export const u64: Kind<LamportTime> = {
  zero: 0,
  read: (from) => {
    const value = from.integer(false);
    if (value < 0) throw new WireError('msgpack-range', 'negative value for an unsigned integer');
    return value <= Number.MAX_SAFE_INTEGER ? value : from.lastWord();
  },
  write: (to, value) => {
    if (typeof value === 'number') to.integer(value);
    else to.word(value);
  },
  isEmpty: (value) => value === 0,
};

/**
 * A signed integer. When a value beyond ±2^53 is read, it is rounded to the nearest double. Only safe integers can be
 * written.
 */
export const i64: Kind<number> = { ...u32, read: (from) => from.integer(true) };

/**
 * An array. Nil is read as an empty array. `empty` selects how an empty array is written. The option `nil` matches Go's
 * encoding of an unset slice. The option `array` matches Go's encoding of an empty slice.
 */
export function arrayOf<T>(kind: Kind<T>, empty: 'nil' | 'array' = 'nil'): Kind<readonly T[]> {
  return {
    zero: [],
    read: (from) => {
      const count = from.arrayLength();
      const out: T[] = [];
      for (let i = 0; i < count; i += 1) out.push(kind.read(from));
      return out;
    },
    write: (to, values) => {
      if (values.length === 0 && empty === 'nil') to.nil();
      else to.array(values.length);
      for (const value of values) kind.write(to, value);
    },
    isEmpty: (values) => values.length === 0,
  };
}

/** A Map, or any object that iterates over its entries like a Map. */
export interface Entries<T> {
  readonly size: number;
  forEach(visit: (value: T, key: string) => void): void;
}

/**
 * A map with string keys, in insertion order. If a key is repeated, the last value wins. Nil is read as an empty map,
 * and an empty map is written as 0x80.
 */
export function mapOf<T>(kind: Kind<T>): Kind<ReadonlyMap<string, T>> {
  return {
    zero: new Map(),
    read: (from) => {
      const out = new Map<string, T>();
      for (let left = from.mapLength(); left > 0; left -= 1) {
        const key = from.text();
        out.set(key, kind.read(from));
      }
      return out;
    },
    write: (to, map) => {
      to.map(map.size);
      map.forEach((value, key) => {
        to.text(key);
        kind.write(to, value);
      });
    },
    isEmpty: (map) => map.size === 0,
  };
}

/** Wraps `kind` for an `omit-empty` field that is read as `undefined` if it is absent. */
export function optional<T>(kind: Kind<T>): Kind<T | undefined> {
  return { ...kind, zero: undefined, isEmpty: (value) => !value };
}

/**
 * Wraps `kind` so that nil is read as `null` and `null` is written as nil. The wrapper is used for Go pointers and for
 * unused array slots.
 */
export function nullable<T>(kind: Kind<T>): Kind<T | null> {
  return {
    zero: null,
    read: (from) => (from.takeNil() ? null : kind.read(from)),
    write: (to, value) => (value === null ? to.nil() : kind.write(to, value)),
    isEmpty: (value) => value === null,
  };
}

interface Slot {
  readonly property: string;
  readonly key: Uint8Array;
  readonly kind: Kind<unknown>;
  readonly omit: boolean;
}

/**
 * A struct is written as a map whose keys are sorted in byte order. The reader accepts three forms: a map with its keys
 * in any order, an array in declaration order, or nil. Unknown keys are skipped, and absent fields get their zero
 * value. If a key is repeated, the last value wins.
 */
export function struct<T extends object>(fields: FieldTable<T>): Kind<T> {
  const table = Object.entries(fields as unknown as Readonly<Record<string, Field<unknown>>>);
  const declared: Slot[] = table.map(([property, [key, kind, omit]]) => ({
    property,
    key: Buffer.from(key),
    kind,
    omit: omit !== undefined,
  }));
  const sorted = declared.toSorted((a, b) => Buffer.compare(a.key, b.key));
  const omits = sorted.some((slot) => slot.omit);
  const zero = Object.fromEntries(declared.map((slot) => [slot.property, slot.kind.zero]));

  return {
    zero: zero as T,
    read: (from) => {
      const out: Record<string, unknown> = { ...zero };
      if (from.isArray()) readArrayForm(from, declared, out);
      else readMapForm(from, sorted, out);
      return out as T;
    },
    write: (to, value) => {
      const source = value as Readonly<Record<string, unknown>>;
      let count = sorted.length;
      if (omits) for (const slot of sorted) if (isOmitted(slot, source)) count -= 1;
      to.map(count);
      for (const slot of sorted) {
        if (slot.omit && isOmitted(slot, source)) continue;
        to.bytes(slot.key);
        slot.kind.write(to, source[slot.property]);
      }
    },
    isEmpty: () => false,
  };
}

/** Like `struct`, but infers the message type from the field table. */
export function structOf<const F extends Readonly<Record<string, Field<unknown>>>>(fields: F) {
  type Message = { readonly [P in keyof F]: F[P][1] extends Kind<infer T> ? T : never };
  return struct(fields as unknown as FieldTable<Message>);
}

function isOmitted(slot: Slot, source: Readonly<Record<string, unknown>>): boolean {
  return slot.omit && slot.kind.isEmpty(source[slot.property]);
}

function readArrayForm(from: Reader, declared: readonly Slot[], out: Record<string, unknown>): void {
  const count = from.arrayLength();
  for (let i = 0; i < count; i += 1) {
    const slot = declared[i];
    if (slot === undefined) from.skip();
    else out[slot.property] = slot.kind.read(from);
  }
}

function readMapForm(from: Reader, sorted: readonly Slot[], out: Record<string, unknown>): void {
  let expected = 0;
  for (let left = from.mapLength(); left > 0; left -= 1) {
    const index = takeKnownKey(from, sorted, expected);
    const slot = sorted[index];
    if (slot === undefined) {
      from.skip();
    } else {
      out[slot.property] = slot.kind.read(from);
      expected = index + 1;
    }
  }
}

/**
 * Consumes a map key and returns its index in `sorted`, or -1 if the key is unknown. Peers write keys in sorted order,
 * so the index after the previous key is tried first.
 */
function takeKnownKey(from: Reader, sorted: readonly Slot[], expected: number): number {
  for (let i = expected; i < sorted.length; i += 1) if (from.takeKey((sorted[i] as Slot).key)) return i;
  const key = from.key();
  return sorted.findIndex((slot) => equalBytes(slot.key, key));
}

/** Decodes the value at offset `from`. Ignores any bytes after the value, as peers do. Throws WireError. */
export function decode<T>(kind: Kind<T>, input: Uint8Array, from = 0): T {
  return kind.read(new Reader(input, from));
}

/**
 * Decodes the value at offset `from`, and also returns the offset at which the value ends. Use this function for
 * messages in which more data follows the value. Throws WireError.
 */
export function decodeFirst<T>(
  kind: Kind<T>,
  input: Uint8Array,
  from: number,
): { readonly value: T; readonly end: number } {
  const reader = new Reader(input, from);
  const value = kind.read(reader);
  return { value, end: reader.at };
}

const scratch = new Writer();

/** Returns the bytes that `fill` writes, in a new buffer. */
export function encodeWith(fill: (to: Writer) => void): Uint8Array {
  scratch.reset();
  fill(scratch);
  return scratch.result();
}

/** Like `encodeWith`, but for short-lived messages. The returned messages share memory, which saves allocations. */
export function encodePooled(fill: (to: Writer) => void): Uint8Array {
  scratch.reset();
  fill(scratch);
  return scratch.pooledResult();
}

/**
 * Encodes `value` into a new buffer. An optional type byte precedes the value, and an optional `tail` follows the
 * value.
 */
export function encode<T>(kind: Kind<T>, value: T, typeByte?: number, tail?: Uint8Array): Uint8Array {
  scratch.reset();
  if (typeByte !== undefined) scratch.byte(typeByte);
  kind.write(scratch, value);
  if (tail !== undefined) scratch.raw(tail);
  return scratch.result();
}
