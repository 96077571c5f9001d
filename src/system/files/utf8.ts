// Turns a file's bytes into text. Every file is UTF-8. No error quotes the content, which may be a secret.

import { isUtf8 } from 'node:buffer';
import { textOfBytes } from '../../base/bytes.ts';
import { CodedError } from '../../base/errors.ts';

/** The decoder's replacement for bytes that are not UTF-8. */
export const REPLACEMENT = '\ufffd';

/** The end of an error message whose subject is a line or a value. */
export const NOT_UTF8 = 'is not valid UTF-8, as happens with Latin-1 or Windows-1252; save the file as UTF-8';

/** The caller adds the file's name to the message. */
export class EncodingError extends CodedError {
  constructor(message: string) {
    super('ERR_ENCODING', message);
  }
}

/** Concatenated files can have a byte order mark at the start of any line. */
const BYTE_ORDER_MARKS = /^\ufeff+/gm;

/**
 * Decodes a file that may have comments. Byte order marks are removed, and CRLF and CR become LF. Invalid bytes become
 * `REPLACEMENT`, which the caller must refuse in a value.
 * @throws EncodingError for UTF-16
 */
export function textOfFile(bytes: Uint8Array): string {
  refuseUtf16(bytes);
  return new TextDecoder().decode(bytes).replace(BYTE_ORDER_MARKS, '').replace(/\r\n?/g, '\n');
}

/**
 * Like `textOfFile`, for a file without comments, in which every byte belongs to a value.
 * @throws EncodingError if the file is not UTF-8
 */
export function textOfDataFile(bytes: Uint8Array): string {
  const text = textOfFile(bytes);
  if (isUtf8(bytes)) return text;
  const line = text.slice(0, text.indexOf(REPLACEMENT)).split('\n').length;
  throw new EncodingError(`line ${line} ${NOT_UTF8}`);
}

/**
 * Decodes a file whose bytes and line endings matter, such as a template. `bytesOfText` restores everything except the
 * byte order marks.
 * @throws EncodingError for UTF-16
 */
export function verbatimText(bytes: Uint8Array): string {
  refuseUtf16(bytes);
  return textOfBytes(bytes).replace(BYTE_ORDER_MARKS, '');
}

/** UTF-16 starts with its byte order mark, or with a character that has a zero byte. Windows PowerShell writes it. */
function refuseUtf16([first, second]: Uint8Array): void {
  const hasMark = (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff);
  if (hasMark || first === 0 || second === 0)
    throw new EncodingError('the content is UTF-16 or binary data; save the file as UTF-8');
}
