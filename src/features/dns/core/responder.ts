import type { Counters } from '../../../base/counters.ts';
import { WireError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Random } from '../../../base/random.ts';
import { CLASS_IN, DnsType, encodeRecord, Flag, nameSize } from './codec.ts';
import { decodeQuery, type Query, type Question } from './query.ts';
import {
  type Answer,
  encodeZoneRecord,
  MAX_MESSAGE_BYTES,
  Rcode,
  type RcodeName,
  ResponseWriter,
} from './response.ts';
import type { ClusterView } from './view.ts';
import { Zone } from './zone.ts';
import type { ZoneConfig } from './zone-config.ts';

/** The maximum size of a UDP response to a client that does not use EDNS (RFC 1035, 4.2.1). */
const PLAIN_UDP_BYTES = 512;
/** The maximum size of a UDP response, for loopback clients and for other clients. */
const MAX_UDP_BYTES = {
  /** The largest payload of an IPv4 datagram. */
  'loopback-udp': 65_507,
  /**
   * This size holds 500 A records. A higher limit would make amplification attacks with forged source addresses more
   * effective.
   */
  udp: 8_192,
} as const;
export type Transport = 'tcp' | keyof typeof MAX_UDP_BYTES;

/**
 * The maximum number of cached records. An empty answer counts as one record. When the limit is reached, the whole
 * cache is cleared.
 */
const MAX_CACHED_RECORDS = 16_384;
const CLASS_ANY = 255;

const COUNTER_NAMES = Object.fromEntries(Object.keys(Rcode).map((name) => [name, `dns-responses:${name}`]));

/** Turns queries into responses. Encoded answers are cached until the view or the configuration changes. */
export class Responder {
  readonly #counters: Counters;
  readonly #writer: ResponseWriter;
  readonly #cache = new Map<string, { readonly answer: Answer; readonly until: Millis }>();
  #cachedRecords = 0;
  #state: { readonly zone: Zone; readonly config: ZoneConfig; readonly isReady: boolean } | undefined;
  #soa: Uint8Array | undefined;

  constructor(random: Random, counters: Counters) {
    this.#counters = counters;
    this.#writer = new ResponseWriter(random);
  }

  /**
   * Sets the view and the configuration that are used to answer queries. While `isReady` is false, queries for names in the
   * zone get SERVFAIL.
   */
  update(view: ClusterView, config: ZoneConfig, isReady: boolean): void {
    this.#state = { zone: new Zone(view, config), config, isReady };
    this.#soa = undefined;
    this.#clearCache();
  }

  /**
   * Returns the response to a query. If the message is malformed, this method counts the message and returns undefined.
   */
  respond(now: Millis, bytes: Uint8Array, transport: Transport): Uint8Array | undefined {
    let query: Query;
    try {
      query = decodeQuery(bytes);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#counters.add(error.code === 'dns-response' ? 'drop:dns-response' : 'drop:dns-malformed');
      return undefined;
    }
    const answer = this.#answer(now, query);
    this.#counters.add(COUNTER_NAMES[answer.rcode] as string);
    const udpBytes = Math.max(PLAIN_UDP_BYTES, query.edns?.udpBytes ?? 0);
    const maxBytes = transport === 'tcp' ? MAX_MESSAGE_BYTES : Math.min(udpBytes, MAX_UDP_BYTES[transport]);
    const response = this.#writer.write(query, answer, maxBytes);
    if ((((response[2] as number) << 8) & Flag.truncated) !== 0) this.#counters.add('dns-truncated');
    return response;
  }

  #answer(now: Millis, { flags, question, edns, hasInvalidEdns }: Query): Answer {
    if (hasInvalidEdns) return failure('formerr');
    if (edns !== undefined && edns.version > 0) return failure('badvers');
    if ((flags & Flag.opcode) !== 0) return failure('notimp');
    if (question === undefined) return failure('formerr');
    const { name, type } = question;
    if (question.class !== CLASS_IN && question.class !== CLASS_ANY) return failure('refused');
    if (type === DnsType.axfr || type === DnsType.ixfr) return failure('refused');
    if (this.#isForSiteServer(name, flags)) return failure('refused');
    const key = `${type} ${name}`;
    const cached = this.#cache.get(key);
    return cached !== undefined && now < cached.until ? cached.answer : this.#lookUp(now, key, question);
  }

  /**
   * systemd-resolved sends reverse lookups to both its global server and the site's server, and returns the first
   * positive answer. No setting prevents that, so the agent must refuse them. Its queries have the RD bit without the AD
   * bit, whereas `dig` sets both.
   */
  #isForSiteServer(name: string, flags: number): boolean {
    const config = this.#state?.config;
    if (config?.isGlobalServer !== true || `.${name}`.endsWith(`.${config.domain}`)) return false;
    return (flags & (Flag.recursionDesired | Flag.authenticData)) === Flag.recursionDesired;
  }

  #lookUp(now: Millis, key: string, { name, type }: Question): Answer {
    if (this.#state === undefined) return failure('servfail');
    const { zone, config, isReady } = this.#state;
    const { ttlSeconds } = config;
    const apex = zone.apexOf(name);
    if (apex === undefined) return failure('refused');
    if (!isReady) return failure('servfail');
    const apexBytes = nameSize(apex);
    const found = zone.find(name, type);
    this.#soa ??= encodeRecord(zone.soa, ttlSeconds);
    // Names that do not exist are not cached, so that queries for random names cannot displace useful answers.
    if (found === undefined) return { rcode: 'nxdomain', records: [], soa: this.#soa, apexBytes };
    const records = found.records.map((record) => encodeZoneRecord(record, ttlSeconds));
    const answer: Answer = {
      rcode: 'noerror',
      records,
      apexBytes,
      ...(records.length === 0 && { soa: this.#soa }),
    };
    if (found.validMs === 0) return answer;
    if (this.#cachedRecords + records.length >= MAX_CACHED_RECORDS) this.#clearCache();
    this.#cachedRecords += Math.max(1, records.length);
    this.#cache.set(key, { answer, until: now + (found.validMs ?? Infinity) });
    return answer;
  }

  #clearCache(): void {
    this.#cache.clear();
    this.#cachedRecords = 0;
  }
}

function failure(rcode: RcodeName): Answer {
  return { rcode, records: [] };
}
