import { textOfBytes } from '../../../base/bytes.ts';
import { WireError } from '../../../base/errors.ts';

/**
 * Reads typed fields from decoded msgpack. As in Go, an absent or nil field has its zero value, and unknown fields are
 * ignored. A value of the wrong type causes a WireError (`ERR_RPC_FIELD`) that names the field.
 */
export type Fields = ReadonlyMap<unknown, unknown>;

export const NO_FIELDS: Fields = new Map();

/**
 * Returns the fields of a decoded struct. Nil and an empty array count as a struct without fields. PHP and Lua encode
 * an empty map as an empty array.
 */
export function fieldsOf(value: unknown, what: string): Fields {
  if (value === null || value === undefined) return NO_FIELDS;
  if (Array.isArray(value) && value.length === 0) return NO_FIELDS;
  if (value instanceof Map) return value;
  throw mistyped(what, 'a map', value);
}

/** Reads a string. Also accepts msgpack binary, and preserves bytes that are not UTF-8 (base/bytes.ts). */
export function textField(fields: Fields, name: string): string {
  return textOf(fields.get(name) ?? '', name);
}

/**
 * Reads bytes. Also accepts a msgpack string or an array of integers 0..255. An empty value is returned as null,
 * because older Serf agents do not distinguish empty from nil (agent.md 3.4).
 */
export function bytesField(fields: Fields, name: string): Uint8Array | null {
  const value = fields.get(name) ?? null;
  if (value === null || value === '') return null;
  if (value instanceof Map && value.size === 0) return null;
  if (value instanceof Uint8Array) return value.length === 0 ? null : value;
  if (typeof value === 'string') return new TextEncoder().encode(value);
  if (Array.isArray(value) && value.every(isByte)) return value.length === 0 ? null : Uint8Array.from(value);
  throw mistyped(name, 'bytes', value);
}

/** Reads a boolean. Also accepts the integers 0 and 1, as agents of every version do. */
export function boolField(fields: Fields, name: string): boolean {
  const value = fields.get(name) ?? false;
  if (typeof value === 'boolean') return value;
  if (value === 0 || value === 1) return value === 1;
  throw mistyped(name, 'a boolean', value);
}

/** Reads a float64. Also accepts integers. */
export function floatField(fields: Fields, name: string): number {
  const value = fields.get(name) ?? 0;
  if (typeof value === 'number') return value;
  if (typeof value === 'bigint') return Number(value);
  throw mistyped(name, 'a number', value);
}

/**
 * Reads an integer of any width. The value must be between `min` and `max`, and both limits must be safe integers. Also
 * accepts a float without a fraction, because JavaScript clients send large integers that way.
 */
export function integerField(fields: Fields, name: string, min: number, max: number): number {
  return Number(boundedField(fields, name, min, max));
}

export function uint64Field(fields: Fields, name: string): bigint {
  return BigInt(boundedField(fields, name, 0n, 0xffff_ffff_ffff_ffffn));
}

export function int64Field(fields: Fields, name: string): bigint {
  return BigInt(boundedField(fields, name, -0x8000_0000_0000_0000n, 0x7fff_ffff_ffff_ffffn));
}

/** Reads a count or an id: an integer from 0 to 2^53 - 1. */
export function counterField(fields: Fields, name: string): number {
  return integerField(fields, name, 0, Number.MAX_SAFE_INTEGER);
}

/** Reads a list. An empty map counts as an empty list. */
export function listField(fields: Fields, name: string): readonly unknown[] {
  const value = fields.get(name) ?? [];
  if (Array.isArray(value)) return value;
  if (value instanceof Map && value.size === 0) return [];
  throw mistyped(name, 'an array', value);
}

export function textsField(fields: Fields, name: string): readonly string[] {
  return listField(fields, name).map((item) => textOf(item ?? '', name));
}

export function structField(fields: Fields, name: string): Fields {
  return fieldsOf(fields.get(name), name);
}

export function textMapField(fields: Fields, name: string): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  for (const [key, item] of structField(fields, name)) texts.set(textOf(key, name), textOf(item ?? '', name));
  return texts;
}

/** Reads a string at any position in a body. */
export function textOf(value: unknown, what: string): string {
  if (typeof value === 'string') return value;
  if (value instanceof Uint8Array) return textOfBytes(value);
  throw mistyped(what, 'text', value);
}

function isByte(item: unknown): item is number {
  return typeof item === 'number' && Number.isInteger(item) && item >= 0 && item <= 0xff;
}

type Integer = number | bigint;

function boundedField(fields: Fields, name: string, min: Integer, max: Integer): Integer {
  const value = fields.get(name) ?? 0;
  if (typeof value !== 'bigint' && !Number.isInteger(value)) throw mistyped(name, 'an integer', value);
  // A float can be -0.
  const integer = (value as Integer) || 0;
  if (integer < min || integer > max) {
    throw new WireError('ERR_RPC_FIELD', `${name} must be between ${min} and ${max}, got ${BigInt(integer)}`);
  }
  return integer;
}

function mistyped(what: string, wanted: string, got: unknown): WireError {
  return new WireError('ERR_RPC_FIELD', `${what} must be ${wanted}, got ${kindOf(got)}`);
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return 'nil';
  if (value instanceof Uint8Array) return 'bytes';
  if (Array.isArray(value)) return 'an array';
  if (value instanceof Map) return 'a map';
  return typeof value === 'string' ? 'text' : `a ${typeof value}`;
}
