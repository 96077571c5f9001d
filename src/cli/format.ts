// Formats JSON so that the output matches Serf's byte for byte (agent.md 15.3).

import { isUtf8 } from 'node:buffer';
import { asBuffer, bytesOfText, textOfBytes } from '../base/bytes.ts';
import { compareText } from '../base/text.ts';

/** A value to print as JSON. As in Go, objects (structs) keep their field order, and maps are sorted by key. */
export type Json =
  | string
  | number
  | boolean
  | null
  | readonly Json[]
  | ReadonlyMap<string, Json>
  | { readonly [key: string]: Json };

/** Sorts entries by the bytes of their keys, which is how Go sorts strings. */
export function sortedByBytes<T>(entries: Iterable<readonly [string, T]>): (readonly [string, T])[] {
  return [...entries].sort((a, b) => compareBytes(a[0], b[0]));
}

const SURROGATE = /[\ud800-\udfff]/;

/** Without surrogates, strings have the same order in UTF-16 as in UTF-8, so they need not be encoded. */
function compareBytes(a: string, b: string): number {
  if (SURROGATE.test(a) || SURROGATE.test(b)) return Buffer.compare(bytesOfText(a), bytesOfText(b));
  return compareText(a, b);
}

/**
 * Formats JSON like Go's `json.MarshalIndent` with an indent of two spaces. HTML characters are escaped, and invalid
 * UTF-8 becomes U+FFFD.
 */
export function goJson(value: Json): string {
  return written(value, '\n');
}

/** Like `goJson`, but on one line, for streams. */
export function compactJson(value: Json): string {
  return written(value, '');
}

/**
 * @param end the text before the closing bracket: a newline and the indentation, or an empty string for single-line
 * output
 */
function written(value: Json, end: string): string {
  if (typeof value === 'string') return goString(value);
  if (value === null || typeof value !== 'object') return String(value);
  const isList = Array.isArray(value);
  const start = end === '' ? '' : `${end}  `;
  const named = (entries: readonly (readonly [string, Json])[]): string[] =>
    entries.map(([key, item]) => `${goString(key)}:${end === '' ? '' : ' '}${written(item, start)}`);
  const items = isList
    ? value.map((item: Json) => written(item, start))
    : named(value instanceof Map ? sortedByBytes(value) : Object.entries(value));
  const inside = items.length === 0 ? '' : start + items.join(`,${start}`) + end;
  return isList ? `[${inside}]` : `{${inside}}`;
}

const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
};

function goString(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what has to be escaped
  const escaped = text.replace(/["\\<>&\u0000-\u001f\u2028\u2029]|\p{Surrogate}/gu, (found) => {
    const short = SHORT_ESCAPES[found];
    if (short !== undefined) return short;
    const code = found.charCodeAt(0);
    return code >= 0xd800 && code <= 0xdfff ? '\\ufffd' : `\\u${code.toString(16).padStart(4, '0')}`;
  });
  return `"${escaped}"`;
}

/**
 * Returns the JSON field for a payload. A text payload is a string. A binary payload is base64 under a different key.
 * An absent payload is null.
 */
export function payloadJson(payload: Uint8Array | null): { readonly [key: string]: Json } {
  if (payload === null) return { payload: null };
  if (isUtf8(payload)) return { payload: textOfBytes(payload) };
  return { payload_base64: asBuffer(payload).toString('base64') };
}
