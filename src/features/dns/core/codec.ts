// Encodes and decodes the subset of DNS that the DNS server and multicast discovery need (RFC 1035, 6762, 6763).
// Messages are untrusted, because any host on the network can send messages.

import { ipBytes, ipText, isMappedV4 } from '../../../base/address.ts';
import { assert } from '../../../base/assert.ts';
import { bytesOfText, joinBytes, textOfBytes } from '../../../base/bytes.ts';
import { fail, MAX_LABEL_BYTES, MAX_NAME_BYTES, Reader } from './reader.ts';

export const DnsType = {
  a: 1,
  ns: 2,
  soa: 6,
  ptr: 12,
  txt: 16,
  aaaa: 28,
  srv: 33,
  opt: 41,
  ixfr: 251,
  axfr: 252,
  any: 255,
} as const;

/** The maximum size of a multicast DNS message (RFC 6762, 17). */
export const MAX_DNS_BYTES = 9_000;
/** The maximum total number of questions and records in one message. An agent's own response has four. */
export const MAX_DNS_ENTRIES = 256;
/** The maximum size of one string in a TXT record. The string's length must fit in one byte. */
export const MAX_TEXT_BYTES = 255;

export const HEADER_BYTES = 12;
/** Bit masks for the flags field of the DNS header. */
export const Flag = {
  response: 0x8000,
  opcode: 0x7800,
  authoritative: 0x0400,
  truncated: 0x0200,
  recursionDesired: 0x0100,
  authenticData: 0x0020,
  checkingDisabled: 0x0010,
} as const;
export const CLASS_IN = 1;
/** The top bit of a question's class field. If this bit is set, the sender requests a unicast response. */
const CLASS_TOP_BIT = 0x8000;

/** The values that Serf announces by multicast for the TTL, the SRV priority and the SRV weight (agent.md 12). */
const MDNS_TTL_SECONDS = 120;
const MDNS_PRIORITY = 10;
const MDNS_WEIGHT = 1;

/** Names are dot-separated labels without a trailing dot. Invalid UTF-8 is preserved as in `textOfBytes`. */
export interface DnsQuestion {
  readonly name: string;
  readonly type: number;
  readonly directPreferred: boolean;
}

/** A record without its owner name. The decoder skips NS and SOA records, and the priority and weight of SRV records. */
export type RecordData =
  | { readonly type: 'ptr'; readonly target: string }
  | { readonly type: 'ns'; readonly target: string }
  | {
      readonly type: 'srv';
      readonly target: string;
      readonly port: number;
      readonly priority?: number;
      readonly weight?: number;
    }
  | { readonly type: 'address'; readonly ip: string }
  | { readonly type: 'txt'; readonly texts: readonly string[] }
  /** `numbers` are the serial, refresh, retry, expire and minimum fields. */
  | {
      readonly type: 'soa';
      readonly server: string;
      readonly mailbox: string;
      readonly numbers: readonly number[];
    };

export type DnsRecord = RecordData & { readonly name: string };

export interface DnsMessage {
  readonly id: number;
  readonly response: boolean;
  readonly opcode: number;
  readonly rcode: number;
  readonly truncated: boolean;
  readonly questions: readonly DnsQuestion[];
  /** The records of all three sections, in order. Unsupported types are omitted. */
  readonly records: readonly DnsRecord[];
}

/**
 * Encodes a multicast message with all records in the answer section. Responses are authoritative. Names must be within the DNS
 * limits.
 */
export function encodeDns(message: DnsMessage): Uint8Array {
  const flags =
    (message.response ? Flag.response | Flag.authoritative : 0) |
    (message.opcode << 11) |
    (message.truncated ? Flag.truncated : 0) |
    message.rcode;
  const { questions, records } = message;
  return Buffer.concat([
    ...[message.id, flags, questions.length, records.length, 0, 0].map(uint16),
    ...questions.flatMap(({ name, type, directPreferred }) => [
      encodeName(name),
      uint16(type),
      uint16(CLASS_IN | (directPreferred ? CLASS_TOP_BIT : 0)),
    ]),
    ...records.flatMap((record) => [encodeName(record.name), encodeRecord(record, MDNS_TTL_SECONDS)]),
  ]);
}

/** Encodes the part of a record that follows its owner name: type, class, TTL, data length and data. */
export function encodeRecord(record: RecordData, ttlSeconds: number): Uint8Array {
  const [type, data] = recordData(record);
  return joinBytes([uint16(type), uint16(CLASS_IN), uint32(ttlSeconds), uint16(data.length), data]);
}

function recordData(record: RecordData): readonly [type: number, data: Uint8Array] {
  switch (record.type) {
    case 'ptr':
    case 'ns':
      return [DnsType[record.type], encodeName(record.target)];
    case 'soa': {
      const names = [record.server, record.mailbox].map(encodeName);
      return [DnsType.soa, Buffer.concat([...names, ...record.numbers.map(uint32)])];
    }
    case 'srv': {
      const numbers = [record.priority ?? MDNS_PRIORITY, record.weight ?? MDNS_WEIGHT, record.port].map(
        uint16,
      );
      return [DnsType.srv, Buffer.concat([...numbers, encodeName(record.target)])];
    }
    case 'address': {
      const bytes = ipBytes(record.ip);
      assert(bytes !== undefined, 'an address record must contain a valid IP address');
      const data = isMappedV4(bytes) ? bytes.subarray(12) : bytes;
      return [data.length === 4 ? DnsType.a : DnsType.aaaa, data];
    }
    case 'txt':
      return [DnsType.txt, Buffer.concat(record.texts.map((text) => counted(text, MAX_TEXT_BYTES)))];
  }
}

/** Encodes a name without compression. */
export function encodeName(name: string): Uint8Array {
  const labels = name.split('.');
  assert(
    nameSize(name) <= MAX_NAME_BYTES && !labels.includes(''),
    'a DNS name must have no empty label and must not exceed the size limit',
  );
  return joinBytes([...labels.map((label) => counted(label, MAX_LABEL_BYTES)), Uint8Array.of(0)]);
}

export function nameSize(name: string): number {
  return bytesOfText(name).length + 2;
}

/** Encodes a string with a length prefix. */
function counted(text: string, limit: number): Uint8Array {
  const bytes = bytesOfText(text);
  assert(bytes.length <= limit, 'a DNS string must not exceed the size limit');
  return Buffer.concat([Uint8Array.of(bytes.length), bytes]);
}

function uint16(value: number): Uint8Array {
  return Uint8Array.of(value >> 8, value & 0xff);
}

function uint32(value: number): Uint8Array {
  return Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
}

/**
 * Reads a multicast message. Records of unsupported types are skipped.
 *
 * @throws WireError `dns-size`, `dns-truncated`, `dns-entries`, `dns-name` or `dns-record`
 */
export function decodeDns(bytes: Uint8Array): DnsMessage {
  if (bytes.length > MAX_DNS_BYTES) fail('dns-size', `a DNS message of ${bytes.length} bytes`);
  if (bytes.length < HEADER_BYTES) fail('dns-truncated', 'a DNS message is truncated');
  const reader = new Reader(bytes);
  const id = reader.uint16();
  const flags = reader.uint16();
  const questionCount = reader.uint16();
  const recordCount = reader.uint16() + reader.uint16() + reader.uint16();
  const entries = questionCount + recordCount;
  if (entries > MAX_DNS_ENTRIES) fail('dns-entries', `a DNS message of ${entries} entries`);
  const questions = Array.from({ length: questionCount }, () => readQuestion(reader));
  const records = Array.from({ length: recordCount }, () => readRecord(reader));
  return {
    id,
    response: (flags & Flag.response) !== 0,
    opcode: (flags >> 11) & 0xf,
    rcode: flags & 0xf,
    truncated: (flags & Flag.truncated) !== 0,
    questions,
    records: records.filter((record) => record !== undefined),
  };
}

function readQuestion(reader: Reader): DnsQuestion {
  const name = reader.name();
  const type = reader.uint16();
  return { name, type, directPreferred: (reader.uint16() & CLASS_TOP_BIT) !== 0 };
}

function readRecord(reader: Reader): DnsRecord | undefined {
  const name = reader.name();
  const type = reader.uint16();
  // Skip the class and TTL, because results are used immediately and not cached.
  reader.take(6);
  const length = reader.uint16();
  const end = reader.at + length;
  const record = readData(reader, name, type, end);
  if (record === undefined) reader.take(length);
  else if (reader.at !== end) fail('dns-record', 'the length field of a DNS record does not match its data');
  return record;
}

function readData(reader: Reader, name: string, type: number, end: number): DnsRecord | undefined {
  switch (type) {
    case DnsType.ptr:
      return { type: 'ptr', name, target: reader.name() };
    case DnsType.srv: {
      // Skip the priority and weight, because this node can join the cluster through any agent equally well.
      reader.take(4);
      const port = reader.uint16();
      return { type: 'srv', name, port, target: reader.name() };
    }
    case DnsType.a:
    case DnsType.aaaa:
      return { type: 'address', name, ip: ipText(reader.take(type === DnsType.a ? 4 : 16)) ?? '' };
    case DnsType.txt: {
      const texts: string[] = [];
      while (reader.at < end) texts.push(textOfBytes(reader.take(reader.uint8())));
      return { type: 'txt', name, texts };
    }
    default:
      return undefined;
  }
}
