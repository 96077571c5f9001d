// Decodes the unicast queries that the DNS server receives.

import { DnsType, Flag, HEADER_BYTES, MAX_DNS_ENTRIES } from './codec.ts';
import { lowerCase } from './names.ts';
import { fail, POINTER, Reader } from './reader.ts';

export interface Question {
  /** The name in lower case, without a trailing dot. */
  readonly name: string;
  readonly type: number;
  readonly class: number;
  /** The question as it was received. A response repeats these bytes, which preserves the case of the name. */
  readonly bytes: Uint8Array;
}

/** The fields of an OPT record (RFC 6891, 6.1). */
export interface Edns {
  /** The size of the largest UDP response that the client accepts. */
  readonly udpBytes: number;
  readonly version: number;
  readonly flags: number;
}

export interface Query {
  readonly id: number;
  readonly flags: number;
  /** Undefined unless the query has exactly one question. */
  readonly question: Question | undefined;
  readonly edns: Edns | undefined;
  /** True if an OPT record is repeated, has a name, or is outside the additional section. */
  readonly hasInvalidEdns: boolean;
}

/** The placeholder for a label that contains a dot. Without the placeholder, such a label would be read as two labels. */
const LABEL_WITH_DOT = '\0';

/** @throws WireError `dns-response`, `dns-truncated`, `dns-entries`, `dns-name` or `dns-trailing` */
export function decodeQuery(bytes: Uint8Array): Query {
  const reader = new Reader(bytes);
  const id = reader.uint16();
  const flags = reader.uint16();
  const questions = reader.uint16();
  const firstAdditional = reader.uint16() + reader.uint16();
  const records = firstAdditional + reader.uint16();
  // Never answer a response. Otherwise two servers could answer each other in an endless loop.
  if ((flags & Flag.response) !== 0) fail('dns-response', 'a DNS response was sent to the server');
  if (questions + records > MAX_DNS_ENTRIES) fail('dns-entries', 'a DNS query has too many entries');
  const question = questions === 1 ? readQuestion(reader, bytes) : undefined;
  for (let i = 0; question === undefined && i < questions; i += 1) {
    reader.labels();
    reader.take(4);
  }
  let edns: Edns | undefined;
  let hasInvalidEdns = false;
  for (let i = 0; i < records; i += 1) {
    const hasName = reader.labels().length > 0;
    const type = reader.uint16();
    const fields = { udpBytes: reader.uint16(), version: reader.uint16() & 0xff, flags: reader.uint16() };
    reader.take(reader.uint16());
    if (type !== DnsType.opt) continue;
    hasInvalidEdns ||= hasName || edns !== undefined || i < firstAdditional;
    edns = fields;
  }
  if (reader.at !== bytes.length) fail('dns-trailing', 'a DNS query continues after its last record');
  return { id, flags, question, edns, hasInvalidEdns };
}

function readQuestion(reader: Reader, bytes: Uint8Array): Question {
  let end = HEADER_BYTES;
  while (end < bytes.length && bytes[end] !== 0) {
    // A compression pointer is invalid here, because no earlier name exists in the message.
    if ((bytes[end] as number) >= POINTER) fail('dns-name', 'the name of a DNS question is compressed');
    end += (bytes[end] as number) + 1;
  }
  const labels = reader.labels().map((label) => (label.includes('.') ? LABEL_WITH_DOT : label));
  const name = lowerCase(labels.join('.'));
  return {
    name,
    type: reader.uint16(),
    class: reader.uint16(),
    bytes: bytes.subarray(HEADER_BYTES, reader.at),
  };
}
