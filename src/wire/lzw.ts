// Implements the LZW variant of Go's compress/lzw (memberlist.md 1.6). Codes are packed with the least significant bit
// first, literals have eight bits, and the "early change" of the code width is not used. The encoder's output is
// bit-identical to Go's.

import { WireError } from '../base/errors.ts';

const CLEAR = 256;
const END = 257;
const FIRST_WIDTH = 9;
const MAX_WIDTH = 12;
const MAX_CODE = (1 << MAX_WIDTH) - 1;
const TABLE_CODES = 1 << MAX_WIDTH;
const NONE = -1;

/**
 * The first child of each code in the dictionary, stored as `byte << 12 | child`, or 0 if the code has no child. The
 * dictionary is a trie in which a child code extends its parent's string by one byte. Most codes have only one child,
 * so this array avoids most hash lookups.
 */
const firstChild = new Int32Array(TABLE_CODES);

/**
 * The size of the hash table for additional children. A code's first child is not stored in this table. The size is a
 * power of two, and is twice the number of codes.
 */
const HASH_SLOTS = 8192;
const SLOT_MASK = HASH_SLOTS - 1;
const HASH_FACTOR = 0x9e37_79b1;
const HASH_SHIFT = 19;
/** Each entry is `code << 20 | byte << 12 | child`. 0 marks an empty slot, because no child code is 0. */
const otherChildren = new Int32Array(HASH_SLOTS);
const BYTE_SHIFT = MAX_WIDTH;
/** The list of occupied hash slots. With this list, the table can be cleared quickly after a short message. */
const taken = new Uint16Array(TABLE_CODES);
let takenCount = 0;

/**
 * Resets the dictionary so that it contains only the one-byte strings. The children of a code are cleared when the code
 * is assigned again.
 */
function clearTexts(): void {
  firstChild.fill(0, 0, CLEAR);
  for (let i = 0; i < takenCount; i += 1) otherChildren[taken[i] as number] = 0;
  takenCount = 0;
}

/**
 * Returns the maximum output size. In the worst case, the output has one 12-bit code for each input byte, one clear
 * code for every 3838 codes, a start code and an end code.
 */
function maxOutputBytes(length: number): number {
  return Math.ceil(((length + Math.floor(length / 3838) + 4) * MAX_WIDTH) / 8);
}

/**
 * Returns the hash slot that holds this combination of a code and the next byte. If the combination is not in the
 * table, returns the free slot where the combination belongs.
 */
function slotOf(key: number): number {
  let slot = Math.imul(key, HASH_FACTOR) >>> HASH_SHIFT;
  for (;;) {
    const found = otherChildren[slot] as number;
    if (found === 0 || found >>> BYTE_SHIFT === key) return slot;
    slot = (slot + 1) & SLOT_MASK;
  }
}

/**
 * The size of a hash table that records pairs of adjacent bytes. If a slot holds the current stamp, the slot's byte
 * pair has occurred in the current input.
 */
const PAIR_SLOTS = 4096;
const PAIR_SHIFT = 20;
const MAX_STAMP = 0xffff;
const pairStamps = new Uint16Array(PAIR_SLOTS);
let stamp = 0;

/**
 * A quick check that returns true only if the compressed output is certain to need at least `bytes` bytes. A code
 * stands for a string that occurred earlier, so the first occurrence of a byte pair always starts a new code. The
 * output therefore has more codes than the input has distinct byte pairs. The output also contains the clear code and
 * the end code. Each code takes at least nine bits.
 */
function needsAtLeast(input: Uint8Array, bytes: number): boolean {
  const { length } = input;
  const enough = Math.floor(((bytes - 1) * 8) / FIRST_WIDTH) - 2;
  let repeats = length - 1 - enough;
  if (repeats < 0) return false;
  if (stamp === MAX_STAMP) {
    pairStamps.fill(0);
    stamp = 0;
  }
  stamp += 1;
  let pairs = 0;
  let last = input[0] as number;
  for (let i = 1; i < length; i += 1) {
    const next = input[i] as number;
    const slot = Math.imul((last << 8) | next, HASH_FACTOR) >>> PAIR_SHIFT;
    last = next;
    if (pairStamps[slot] !== stamp) {
      pairStamps[slot] = stamp;
      pairs += 1;
      if (pairs >= enough) return true;
    } else {
      repeats -= 1;
      if (repeats < 0) return false;
    }
  }
  return false;
}

/** A reusable output buffer. Callers receive a copy. */
let scratch = new Uint8Array(65_536);
/** An output buffer is kept for reuse only if its size does not exceed this limit. */
const MAX_KEPT_BYTES = 1_048_576;

function workspace(size: number): Uint8Array<ArrayBuffer> {
  if (size <= scratch.length) return scratch;
  const bigger = new Uint8Array(size);
  if (size <= MAX_KEPT_BYTES) scratch = bigger;
  return bigger;
}

/**
 * Compresses `input`. Stops and returns undefined as soon as the output would reach `limit` bytes. Incompressible data
 * therefore costs little time.
 */
export function lzwEncode(input: Uint8Array, limit = Number.POSITIVE_INFINITY): Uint8Array | undefined {
  if (limit < Number.POSITIVE_INFINITY && needsAtLeast(input, limit)) return undefined;
  return encodeWithin(input, limit);
}

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: this per-byte loop keeps its bit buffer in local variables
function encodeWithin(input: Uint8Array, limit: number): Uint8Array | undefined {
  const { length } = input;
  const out = workspace(Math.min(maxOutputBytes(length), Math.max(limit, 0) + 2 * MAX_WIDTH));
  let at = 0;
  let bits = CLEAR;
  let bitCount = FIRST_WIDTH;
  let hi = END;
  let width = FIRST_WIDTH;
  let overflow = 1 << FIRST_WIDTH;
  clearTexts();
  let code = length === 0 ? END : (input[0] as number);

  for (let i = 1; i <= length; i += 1) {
    const next = i < length ? (input[i] as number) : NONE;
    let slot = NONE;
    const first = firstChild[code] as number;
    if (first >>> BYTE_SHIFT === next && first !== 0) {
      code = first & MAX_CODE;
      continue;
    }
    if (first !== 0 && next !== NONE) {
      slot = slotOf((code << 8) | next);
      const found = otherChildren[slot] as number;
      if (found !== 0) {
        code = found & MAX_CODE;
        continue;
      }
    }
    bits |= code << bitCount;
    bitCount += width;
    while (bitCount >= 8) {
      out[at++] = bits;
      bits >>>= 8;
      bitCount -= 8;
    }
    if (at >= limit) return undefined;
    hi += 1;
    if (hi === overflow) {
      width += 1;
      overflow *= 2;
    }
    if (hi === MAX_CODE) {
      bits |= CLEAR << bitCount;
      bitCount += MAX_WIDTH;
      hi = END;
      width = FIRST_WIDTH;
      overflow = 1 << FIRST_WIDTH;
      clearTexts();
    } else if (slot === NONE) {
      firstChild[code] = (next << BYTE_SHIFT) | hi;
      firstChild[hi] = 0;
    } else {
      otherChildren[slot] = (((code << 8) | next) << BYTE_SHIFT) | hi;
      firstChild[hi] = 0;
      taken[takenCount++] = slot;
    }
    code = next;
  }
  bits |= END << bitCount;
  bitCount += width;
  for (; bitCount > 0; bitCount -= 8) {
    out[at++] = bits;
    bits >>>= 8;
  }
  return at >= limit ? undefined : out.slice(0, at);
}

/**
 * For each code, the offset of the code's string in the output, and the length of that string. Literals have only a
 * length.
 */
const starts = new Int32Array(TABLE_CODES);
const lengths = new Uint16Array(TABLE_CODES).fill(1);
/** Strings up to this length are copied in a loop. Longer strings use a native copy. */
const SHORT_TEXT = 40;

/**
 * Decompresses `input` into at most `cap` bytes. Throws WireError `compress-truncated` if the end code is missing,
 * `compress-code` if a code is not defined yet, and `compress-too-large` if the output would exceed `cap`. The size is
 * checked during decoding, before more memory is allocated.
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: this per-code loop keeps its bit buffer in local variables
export function lzwDecode(input: Uint8Array, cap: number): Uint8Array {
  let out = workspace(Math.min(cap, 64 + 4 * input.length));
  let available = Math.min(cap, out.length);
  let size = 0;
  let at = 0;
  let bits = 0;
  let bitCount = 0;
  let hi = END;
  let width = FIRST_WIDTH;
  let overflow = 1 << FIRST_WIDTH;
  let last = NONE;

  for (;;) {
    while (bitCount < width) {
      if (at === input.length) throw new WireError('compress-truncated', 'unexpected EOF');
      bits |= (input[at++] as number) << bitCount;
      bitCount += 8;
    }
    const code = bits & ((1 << width) - 1);
    bits >>>= width;
    bitCount -= width;

    if (code === END) return out.slice(0, size);
    if (code === CLEAR) {
      hi = END;
      width = FIRST_WIDTH;
      overflow = 1 << FIRST_WIDTH;
      last = NONE;
      continue;
    }
    if (code > hi && code > END) throw new WireError('compress-code', 'lzw: invalid code');

    // The new code's string is the previous string plus the first byte of the next string. These bytes are adjacent in
    // the output, so the new code can refer to their position in the output.
    if (last !== NONE) {
      const lastLength = last < CLEAR ? 1 : (lengths[last] as number);
      starts[hi] = size - lastLength;
      lengths[hi] = lastLength + 1;
    }
    const length = code < CLEAR ? 1 : (lengths[code] as number);
    if (size + length > available) {
      out = grown(out, size, size + length, cap);
      available = Math.min(cap, out.length);
    }
    if (code < CLEAR) out[size] = code;
    else copyText(out, starts[code] as number, size, length);
    size += length;
    last = code;
    hi += 1;
    if (hi >= overflow) {
      if (width === MAX_WIDTH) {
        last = NONE;
        hi -= 1;
      } else {
        width += 1;
        overflow = 1 << width;
      }
    }
  }
}

/** Copies a range of earlier output. If the source and the destination overlap, the range is copied byte by byte. */
function copyText(out: Uint8Array, from: number, to: number, length: number): void {
  if (length > SHORT_TEXT && from + length <= to) out.copyWithin(to, from, from + length);
  else for (let i = 0; i < length; i += 1) out[to + i] = out[from + i] as number;
}

function grown(out: Uint8Array, size: number, needed: number, cap: number): Uint8Array<ArrayBuffer> {
  if (needed > cap)
    throw new WireError('compress-too-large', `decompressed data is larger than limit (${cap})`);
  const bigger = workspace(Math.min(cap, Math.max(needed, 2 * out.length)));
  bigger.set(out.subarray(0, size));
  return bigger;
}
