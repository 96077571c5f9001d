import { bytesOfText, textOfBytes } from '../../base/bytes.ts';
import type { Counters } from '../../base/counters.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Trace } from '../../base/trace.ts';
import type { MemberFacts } from '../../swim/delegate.ts';
import { encode, mapOf, text } from '../../wire/msgpack.ts';
import { Reader } from '../../wire/msgpack-reader.ts';
import { MAX_TAGS_BYTES } from '../config.ts';

/** First byte of metadata that holds a map of tags. */
const TAGS_MAGIC = 0xff;
/** The first protocol version that supports tags. Older protocol versions gossip only the value of the `role` tag. */
export const FIRST_PROTOCOL_WITH_TAGS = 3;

const MAP_16 = 0xde;
const MAP_32 = 0xdf;

const tagMap = mapOf(text);

/** Encodes tags as SWIM metadata (serf.md 4.2). Throws a CodedError if the encoded tags exceed 512 bytes. */
export function encodeTags(tags: ReadonlyMap<string, string>, protocolVersion: number): Uint8Array {
  // Every tag takes at least two bytes, so a larger set is rejected without encoding every tag.
  const bounded = tags.size > MAX_TAGS_BYTES ? new Map([...tags].slice(0, MAX_TAGS_BYTES)) : tags;
  const meta =
    protocolVersion < FIRST_PROTOCOL_WITH_TAGS
      ? bytesOfText(tags.get('role') ?? '')
      : encode(tagMap, bounded, TAGS_MAGIC);
  if (meta.length > MAX_TAGS_BYTES) {
    throw new CodedError('ERR_TAGS_SIZE', `Encoded length of tags exceeds limit of ${MAX_TAGS_BYTES} bytes`);
  }
  return meta;
}

/**
 * Encodes the same tags with the next longer MessagePack map header. Serf compares the bytes, and reports a
 * `member-update`. Returns `meta` itself if it has no map, or no room.
 */
export function withLongHeader(meta: Uint8Array): Uint8Array {
  const [magic, header = 0] = meta;
  if (magic !== TAGS_MAGIC || meta.length + 2 > MAX_TAGS_BYTES) return meta;
  const longer = header === MAP_16 ? [MAP_32, 0, 0] : [MAP_16, 0, header & 0x0f];
  return Uint8Array.from([magic, ...longer, ...meta.subarray(2)]);
}

export function fitsTagLimit(tags: ReadonlyMap<string, string>, protocolVersion: number): boolean {
  try {
    encodeTags(tags, protocolVersion);
    return true;
  } catch {
    return false;
  }
}

/** Decoded tags, and the error if decoding stopped early. */
interface Reading {
  readonly tags: ReadonlyMap<string, string>;
  readonly error: string | undefined;
}

/** Caches decoded tags for all nodes in the process. Sharing the cache is safe because metadata is immutable. */
const readings = new WeakMap<Uint8Array, Reading>();

/**
 * Decodes a peer's tags. Metadata without the magic byte is the value of the `role` tag. If the map is corrupt, calls
 * `failed` and returns the tags decoded so far.
 */
export function decodeTags(meta: Uint8Array, failed?: (why: string) => void): ReadonlyMap<string, string> {
  const reading = readings.getOrInsertComputed(meta, readTags);
  if (reading.error !== undefined) failed?.(reading.error);
  return reading.tags;
}

function readTags(meta: Uint8Array): Reading {
  if (meta[0] !== TAGS_MAGIC) return { tags: new Map([['role', textOfBytes(meta)]]), error: undefined };
  const tags = new Map<string, string>();
  try {
    const reader = new Reader(meta, 1);
    for (let left = reader.mapLength(); left > 0; left -= 1) {
      const key = reader.text();
      tags.set(key, reader.text());
    }
  } catch (error) {
    return { tags, error: messageOf(error) };
  }
  return { tags, error: undefined };
}

/**
 * If a member's tags are unreadable, increments a counter and logs an error, so that the member's operator can fix the
 * tags.
 */
export function reportUnreadableTags(
  facts: MemberFacts,
  observers: { readonly counters: Counters; readonly trace: Trace | undefined },
): void {
  decodeTags(facts.meta, (why) => {
    observers.counters.add('drop:tags');
    observers.trace?.note({
      level: 'ERR',
      source: 'serf',
      message: 'Failed to decode tags',
      text: `Failed to decode tags: ${why}`,
      fields: { member: facts.name },
    });
  });
}
