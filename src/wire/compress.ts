// The `compress` message, which wraps another message in LZW compression (memberlist.md 1.6).

import { NO_BYTES } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import { lzwDecode, lzwEncode } from './lzw.ts';
import { MessageType } from './message-type.ts';
import { bytes, decode, encode, structOf, u8 } from './msgpack.ts';

/** The maximum decompressed size of a datagram. The limit is far above the size that any peer sends. */
export const MAX_PACKET_PLAINTEXT = 1024 * 1024;
/** The maximum decompressed size of a stream, as in memberlist. */
export const MAX_STREAM_PLAINTEXT = 40 * 1024 * 1024;

const LZW_ALGORITHM = 0;

const compressedKind = structOf({ algo: ['Algo', u8], buf: ['Buf', bytes] });

/** The overhead of a `compress` message whose `Buf` field is short. */
const MIN_HEADER_BYTES = encode(
  compressedKind,
  { algo: LZW_ALGORITHM, buf: NO_BYTES },
  MessageType.compress,
).length;

/** Wraps `message` in a `compress` message. Returns undefined unless the result is shorter than `limit` bytes. */
export function compressMessage(
  message: Uint8Array,
  limit = Number.POSITIVE_INFINITY,
): Uint8Array | undefined {
  const buf = lzwEncode(message, limit - MIN_HEADER_BYTES);
  if (buf === undefined) return undefined;
  const whole = encode(compressedKind, { algo: LZW_ALGORITHM, buf }, MessageType.compress);
  return whole.length < limit ? whole : undefined;
}

/**
 * Decompresses the body of a `compress` message. The body is the part after the type byte. WireErrors:
 * `compress-algorithm`, `compress-empty`, `compress-truncated`, `compress-code`, `compress-too-large` (more than `cap`
 * bytes).
 */
export function decompressMessage(body: Uint8Array, cap: number): Uint8Array {
  const { algo, buf } = decode(compressedKind, body);
  if (algo !== LZW_ALGORITHM) {
    throw new WireError('compress-algorithm', `cannot decompress unknown algorithm ${algo}`);
  }
  const message = lzwDecode(buf, cap);
  if (message.length === 0) throw new WireError('compress-empty', 'decompressed message is empty');
  return message;
}
