// Strict base64 with Go's error messages, so that keys are accepted and rejected exactly as in Serf.

import { CodedError } from './errors.ts';

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
const PAD = '=';

/**
 * Decodes standard base64 with padding. Line breaks in the text are ignored.
 * @throws CodedError `ERR_BASE64`: `illegal base64 data at input byte N`
 */
export function decodeBase64(text: string): Uint8Array {
  let inQuantum = 0;
  for (let at = 0; at < text.length; at += 1) {
    const char = text[at] as string;
    if (isLineEnd(char)) continue;
    if (char === PAD) {
      checkPadding(text, at, inQuantum);
      return Uint8Array.from(Buffer.from(text, 'base64'));
    }
    if (!ALPHABET.includes(char)) throw illegal(at);
    inQuantum = (inQuantum + 1) % 4;
  }
  if (inQuantum > 0) throw illegal(text.length - inQuantum);
  return Uint8Array.from(Buffer.from(text, 'base64'));
}

export function encodeBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64');
}

/** Throws unless the padding that starts at `at` is in a valid position, is complete, and ends the text. */
function checkPadding(text: string, at: number, inQuantum: number): void {
  if (inQuantum < 2) throw illegal(at);
  let next = skipLineEnds(text, at + 1);
  if (inQuantum === 2) {
    if (next === text.length) throw illegal(text.length);
    if (text[next] !== PAD) throw illegal(next - 1);
    next = skipLineEnds(text, next + 1);
  }
  if (next < text.length) throw illegal(next);
}

function skipLineEnds(text: string, from: number): number {
  let at = from;
  while (at < text.length && isLineEnd(text[at] as string)) at += 1;
  return at;
}

function isLineEnd(char: string): boolean {
  return char === '\n' || char === '\r';
}

function illegal(at: number): CodedError {
  return new CodedError('ERR_BASE64', `illegal base64 data at input byte ${at}`);
}
