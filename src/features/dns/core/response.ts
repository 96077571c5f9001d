// Assembles responses from records that were encoded in advance.

import type { Random } from '../../../base/random.ts';
import { DnsType, encodeName, encodeRecord, Flag, HEADER_BYTES } from './codec.ts';
import type { Query } from './query.ts';
import { POINTER } from './reader.ts';
import type { ZoneRecord } from './zone.ts';

export const Rcode = {
  noerror: 0,
  formerr: 1,
  servfail: 2,
  nxdomain: 3,
  notimp: 4,
  refused: 5,
  badvers: 16,
} as const;
export type RcodeName = keyof typeof Rcode;

/** An encoded record without its name field. A response writes the name as a compression pointer into the question. */
export interface EncodedRecord {
  readonly bytes: Uint8Array;
  /** The A or AAAA record of the host name that this record points to. That host name is the last field of `bytes`. */
  readonly glue:
    | { readonly target: string; readonly name: Uint8Array; readonly bytes: Uint8Array }
    | undefined;
}

export interface Answer {
  readonly rcode: RcodeName;
  /** This list is shuffled in place for each response. */
  readonly records: EncodedRecord[];
  /** The SOA record of a negative answer. */
  readonly soa?: Uint8Array;
  /**
   * The encoded length of the zone's name, which is a suffix of the queried name. Set only for an authoritative answer.
   */
  readonly apexBytes?: number;
}

const POINTER_BYTES = 2;
/** A compression pointer has 14 bits, so it cannot point beyond this offset. */
const MAX_POINTER_OFFSET = 0x3fff;
/** The size of the type and class fields, which follow the name in a question. */
const QUESTION_FIELD_BYTES = 4;
const OPT_BYTES = 11;
/**
 * The maximum query size that this server advertises. A query of this size fits in one packet on practically all
 * networks.
 */
const ADVERTISED_UDP_BYTES = 1_232;
/** The EDNS flag that a response must copy from the query (RFC 3225). */
const DNSSEC_OK = 0x8000;
const COPIED_FLAGS = Flag.opcode | Flag.recursionDesired | Flag.checkingDisabled;
/** The maximum size of a DNS message on TCP, where the length prefix has two bytes. */
export const MAX_MESSAGE_BYTES = 0xffff;

export function encodeZoneRecord(record: ZoneRecord, ttlSeconds: number): EncodedRecord {
  const bytes = encodeRecord(record, ttlSeconds);
  if (record.glue === undefined || !('target' in record)) return { bytes, glue: undefined };
  const { target, glue: ip } = record;
  return {
    bytes,
    glue: { target, name: encodeName(target), bytes: encodeRecord({ type: 'address', ip }, ttlSeconds) },
  };
}

export class ResponseWriter {
  readonly #random: Random;
  readonly #buffer = Buffer.alloc(MAX_MESSAGE_BYTES);
  #at = 0;
  #limit = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /**
   * Encodes a response of at most `maxBytes`. Only whole records are written. Additional records are omitted first, and
   * the TC bit is set only if an answer is omitted (RFC 2181, 9).
   */
  write(
    { id, flags, question, edns }: Query,
    { rcode, records, soa, apexBytes }: Answer,
    maxBytes: number,
  ): Uint8Array {
    this.#at = HEADER_BYTES;
    this.#limit = maxBytes - (edns === undefined ? 0 : OPT_BYTES);
    if (question !== undefined) this.#append(question.bytes);
    const answersAt = this.#at;
    const apexAt = answersAt - QUESTION_FIELD_BYTES - (apexBytes ?? 0);
    const answers = this.#writeAnswers(records);
    const authorities = soa !== undefined && this.#writeRecord(apexAt, soa) ? 1 : 0;
    const isTruncated = answers < records.length || (soa !== undefined && authorities === 0);
    const additionals = isTruncated ? 0 : this.#writeGlue(records, answersAt, apexAt, apexBytes ?? 0);
    if (edns !== undefined) this.#writeOpt(Rcode[rcode], edns.flags);
    const length = this.#at;
    const ownFlags = (apexBytes === undefined ? 0 : Flag.authoritative) | (isTruncated ? Flag.truncated : 0);
    this.#at = 0;
    this.#uint16(id);
    this.#uint16(Flag.response | (flags & COPIED_FLAGS) | ownFlags | (Rcode[rcode] & 0xf));
    this.#uint16(question === undefined ? 0 : 1);
    this.#uint16(answers);
    this.#uint16(authorities);
    this.#uint16(additionals + (edns === undefined ? 0 : 1));
    const response = Buffer.allocUnsafe(length);
    this.#buffer.copy(response, 0, 0, length);
    return response;
  }

  /**
   * Writes records in random order until the response is full. Moves the written records to the front of the list, and
   * returns the number of records written.
   */
  #writeAnswers(records: EncodedRecord[]): number {
    for (let i = 0; i < records.length; i += 1) {
      const drawn = i + this.#random.below(records.length - i);
      const record = records[drawn] as EncodedRecord;
      records[drawn] = records[i] as EncodedRecord;
      records[i] = record;
      if (!this.#writeRecord(HEADER_BYTES, record.bytes)) return i;
    }
    return records.length;
  }

  /** Writes the address of each target once, until the response is full. Returns the number of records written. */
  #writeGlue(
    records: readonly EncodedRecord[],
    answersAt: number,
    apexAt: number,
    apexBytes: number,
  ): number {
    let written: Set<string> | undefined;
    let end = answersAt;
    for (const { bytes, glue } of records) {
      end += POINTER_BYTES + bytes.length;
      if (glue === undefined || written?.has(glue.target)) continue;
      const targetAt = end - glue.name.length;
      const hasFit =
        targetAt <= MAX_POINTER_OFFSET
          ? this.#writeRecord(targetAt, glue.bytes)
          : this.#writeRecord(apexAt, glue.bytes, glue.name.subarray(0, -apexBytes));
      if (!hasFit) break;
      written = (written ?? new Set()).add(glue.target);
    }
    return written?.size ?? 0;
  }

  /**
   * Writes a record whose name is `labels` followed by the name at offset `nameAt`. Returns false if the record does
   * not fit in the response.
   */
  #writeRecord(nameAt: number, bytes: Uint8Array, labels?: Uint8Array): boolean {
    if (this.#at + (labels?.length ?? 0) + POINTER_BYTES + bytes.length > this.#limit) return false;
    if (labels !== undefined) this.#append(labels);
    this.#uint16((POINTER << 8) | nameAt);
    this.#append(bytes);
    return true;
  }

  /**
   * Writes the OPT record, which holds the upper bits of the response code. The record has an empty name and no
   * options.
   */
  #writeOpt(rcode: number, queryFlags: number): void {
    this.#buffer[this.#at] = 0;
    this.#at += 1;
    for (const field of [DnsType.opt, ADVERTISED_UDP_BYTES, (rcode >> 4) << 8, queryFlags & DNSSEC_OK, 0])
      this.#uint16(field);
  }

  #append(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #uint16(value: number): void {
    this.#buffer[this.#at] = value >> 8;
    this.#buffer[this.#at + 1] = value;
    this.#at += 2;
  }
}
