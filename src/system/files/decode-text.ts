import { isUtf8 } from 'node:buffer';
import { asBuffer, textOfBytes } from '../../base/bytes.ts';
import { CodedError } from '../../base/errors.ts';

/**
 * Thrown if the bytes of a file are not text in a supported encoding. The caller adds the file's name to the message.
 */
export class EncodingError extends CodedError {
  /** @param before the text that precedes the problem */
  constructor(before: string, problem: string) {
    const line = before.split(/\r\n?|\n/).length;
    super('ERR_ENCODING', `line ${line} ${problem}; save the file as UTF-8`);
  }
}

/**
 * Matches byte order marks at the start of any line. A mark can end up in the middle of a file when files are
 * concatenated.
 */
const BYTE_ORDER_MARKS = /^\ufeff+/gm;

/**
 * Accepts invalid bytes and NUL bytes in a UTF-8 file. The function receives the error that would have been thrown, and
 * should report it as a warning.
 */
export type Tolerate = (error: EncodingError) => void;

/**
 * Decodes a text file that a person may have saved. The file may be UTF-8 or UTF-16. A byte order mark is optional and
 * is removed. CRLF and CR become LF. Error messages never quote the content, because the content may be a secret.
 * Tolerated invalid bytes become U+FFFD.
 * @throws EncodingError for any other encoding, and for binary data
 */
export function decodeText(bytes: Uint8Array, tolerate?: Tolerate): string {
  return decodeOr(bytes, () => asBuffer(bytes).toString('utf8'), tolerate).replace(/\r\n?/g, '\n');
}

/**
 * Like `decodeText`, but keeps line endings, because the line endings of a template are part of its output. Tolerated
 * invalid bytes are kept too.
 */
export function decodeKeepingLineEnds(bytes: Uint8Array, tolerate?: Tolerate): string {
  return decodeOr(bytes, () => textOfBytes(bytes), tolerate);
}

function decodeOr(bytes: Uint8Array, loosely: () => string, tolerate: Tolerate | undefined): string {
  const buffer = asBuffer(bytes);
  try {
    return withoutNul(decode(buffer)).replace(BYTE_ORDER_MARKS, '');
  } catch (error) {
    const isWide = /^(?:fffe|feff|00|..00)/.test(buffer.toString('hex', 0, 2));
    if (tolerate === undefined || isWide || !(error instanceof EncodingError)) throw error;
    tolerate(error);
    return loosely().replace(BYTE_ORDER_MARKS, '');
  }
}

function withoutNul(text: string): string {
  const nul = text.indexOf('\0');
  if (nul >= 0) {
    throw new EncodingError(text.slice(0, nul), 'contains a NUL byte: it is probably UTF-16 or binary data');
  }
  return text;
}

// These patterns match the first four bytes of a file, in hexadecimal. The examples are a byte order mark and `{`.

/** `fffe0000` or `7b000000` in little-endian order, and `0000feff` or `0000007b` in big-endian order */
const UTF32_START = /^(?:fffe0000|0000feff|(?!00)..000000|000000(?!00))/;
/** `fffe` or `7b00` */
const UTF16_LE_START = /^(?:fffe|(?!00)..00)/;
/** `feff` or `007b` */
const UTF16_BE_START = /^(?:feff|00(?!00))/;

/** Decodes UTF-8 or UTF-16. Without a byte order mark, zero bytes identify the encoding (YAML 1.2, section 5.2). */
function decode(bytes: Buffer): string {
  const head = bytes.toString('hex', 0, 4);
  if (UTF32_START.test(head)) {
    throw new EncodingError('', 'is UTF-32, which is not supported');
  }
  if (UTF16_LE_START.test(head)) return decodeUtf16(bytes, 'LE');
  if (UTF16_BE_START.test(head)) return decodeUtf16(bytes, 'BE');
  if (isUtf8(bytes)) return bytes.toString('utf8');
  const at = firstInvalidByte(bytes);
  const problem = `is not valid UTF-8: it is probably ${likelyEncoding(bytes, at)}`;
  throw new EncodingError(bytes.toString('utf8', 0, at), problem);
}

function decodeUtf16(bytes: Buffer, order: 'LE' | 'BE'): string {
  const units = bytes.subarray(0, bytes.length - (bytes.length % 2));
  const text = (order === 'LE' ? units : Buffer.from(units).swap16()).toString('utf16le');
  const loneSurrogate = text.search(/\p{Cs}/u);
  if (loneSurrogate < 0 && units.length === bytes.length) return text;
  throw new EncodingError(
    loneSurrogate < 0 ? text : text.slice(0, loneSurrogate),
    `is not valid UTF-16${order}: the file is probably truncated, binary, or mixed with another encoding`,
  );
}

/**
 * Finds the first invalid UTF-8 sequence, by decoding and re-encoding the bytes and comparing the result with
 * the original bytes.
 */
function firstInvalidByte(bytes: Buffer): number {
  const replaced = Buffer.from(bytes.toString('utf8'));
  let at = 0;
  while (at < bytes.length - 1 && bytes[at] === replaced[at]) at += 1;
  return at;
}

/**
 * Guesses the encoding. In Western text, bytes above 127 occur singly. In other writing systems, such bytes
 * occur in runs.
 */
function likelyEncoding(bytes: Buffer, at: number): string {
  if (bytes.includes(0)) return 'UTF-16 or binary data';
  const isRun = /[\x80-\xff]{3}/.test(bytes.toString('latin1', Math.max(0, at - 2), at + 3));
  return isRun ? 'a legacy encoding such as Windows-1251, GBK or Shift JIS' : 'Windows-1252 or Latin-1';
}
