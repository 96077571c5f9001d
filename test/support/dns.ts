import type { ServiceInstance } from '../../src/api/services.ts';
import { ipText } from '../../src/base/address.ts';
import { Counters } from '../../src/base/counters.ts';
import { seededRandom } from '../../src/base/random.ts';
import { DnsType, encodeName, Flag } from '../../src/features/dns/core/codec.ts';
import { Reader } from '../../src/features/dns/core/reader.ts';
import { Responder } from '../../src/features/dns/core/responder.ts';
import { Rcode } from '../../src/features/dns/core/response.ts';
import type { ClusterView } from '../../src/features/dns/core/view.ts';
import type { ZoneConfig } from '../../src/features/dns/core/zone-config.ts';

/** Builds DNS queries and cluster views, and formats responses in the style of `dig`. */

export const ZONE: ZoneConfig = { domain: 'reeve', datacenter: 'dc1', ttlSeconds: 0 };

export type TypeName = keyof typeof DnsType;

export interface QueryOptions {
  readonly id?: number;
  readonly flags?: number;
  readonly class?: number;
  /** Adds an OPT record with this UDP size. */
  readonly udpBytes?: number;
  readonly version?: number;
}

const words = (...values: number[]): Buffer =>
  Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));

export function dnsQuery(name: string, type: TypeName = 'a', options: QueryOptions = {}): Buffer {
  const { id = 7, flags = 0, udpBytes, version = 0 } = options;
  const opt = udpBytes === undefined ? [] : [Uint8Array.of(0), words(DnsType.opt, udpBytes, version, 0, 0)];
  const header = words(id, flags, 1, 0, 0, udpBytes === undefined ? 0 : 1);
  return Buffer.concat([header, encodeName(name), words(DnsType[type], options.class ?? 1), ...opt]);
}

/** Adds the length prefix of DNS over TCP. */
export function framed(message: Uint8Array): Buffer {
  return Buffer.concat([words(message.length), message]);
}

interface ParsedRecord {
  readonly name: string;
  readonly type: number;
  readonly ttl: number;
  readonly data: string;
}

function readRecord(reader: Reader): ParsedRecord {
  const [name, type] = [reader.name(), reader.uint16(), reader.uint16()];
  const ttl = reader.uint16() * 0x10000 + reader.uint16();
  const length = reader.uint16();
  const end = reader.at + length;
  const fields: (string | number | undefined)[] = [];
  if (type === DnsType.a || type === DnsType.aaaa) fields.push(ipText(reader.take(length)));
  if (type === DnsType.srv) fields.push(reader.uint16(), reader.uint16(), reader.uint16(), reader.name());
  if (type === DnsType.ptr || type === DnsType.ns) fields.push(reader.name());
  if (type === DnsType.soa)
    fields.push('SOA', reader.name(), reader.name(), Buffer.from(reader.take(20)).readUInt32BE(16));
  while (type === DnsType.txt && reader.at < end)
    fields.push(Buffer.from(reader.take(reader.uint8())).toString());
  if (reader.at !== end) throw new Error('a record has the wrong length');
  return { name, type, ttl, data: fields.join(' ') };
}

/** Throws unless the response is well formed. */
export function parseResponse(bytes: Uint8Array | undefined) {
  if (bytes === undefined) throw new Error('there is no response');
  const reader = new Reader(bytes);
  const [id, flags, questions] = [reader.uint16(), reader.uint16(), reader.uint16()];
  const counts = [reader.uint16(), reader.uint16(), reader.uint16()];
  const question = questions === 0 ? undefined : reader.name();
  reader.take(4 * questions);
  const [answers = [], authority = [], rest = []] = counts.map((length) =>
    Array.from({ length }, () => readRecord(reader)),
  );
  if (reader.at !== bytes.length) throw new Error('a response continues after its last record');
  const opt = rest.find(({ type }) => type === DnsType.opt);
  const code = (((opt?.ttl ?? 0) >>> 24) << 4) | (flags & 0xf);
  return {
    id,
    flags,
    question,
    rcode: Object.entries(Rcode).find(([, value]) => value === code)?.[0],
    isTruncated: (flags & Flag.truncated) !== 0,
    hasEdns: opt !== undefined,
    answers,
    authority,
    additional: rest.filter((record) => record !== opt),
  };
}

/** The sorted data of the answers. Without answers, the response code or `nodata`. */
export function summary(bytes: Uint8Array | undefined): string {
  const { rcode, answers } = parseResponse(bytes);
  if (rcode !== 'noerror') return String(rcode);
  return (
    answers
      .map(({ data }) => data)
      .sort()
      .join(', ') || 'nodata'
  );
}

export function instance(
  name: string,
  node: string,
  address: string,
  more: Partial<ServiceInstance> = {},
): ServiceInstance {
  const { status = 'passing' } = more;
  const healthy = status === 'passing' || status === 'warning';
  return {
    id: name,
    name,
    node,
    address,
    port: 80,
    tags: [],
    weight: 1,
    source: 'service',
    status,
    healthy,
    ...more,
  };
}

/** A view from the node `n1`. `nodes` maps names to addresses. */
export function viewOf(
  nodes: Readonly<Record<string, string>>,
  instances: readonly ServiceInstance[],
  more: Partial<ClusterView> = {},
): ClusterView {
  const tags = new Map([
    ['role', 'web'],
    ['reeve.services', 'hidden'],
  ]);
  return {
    self: 'n1',
    nodes: () => Object.entries(nodes).map(([name, ip]) => ({ name, ip, tags })),
    services: () => [...new Set(instances.map(({ name }) => name))],
    duties: () => [],
    instancesOf: (service) => instances.filter(({ name }) => name === service),
    lastHealthyOf: () => [],
    ownersOf: () => [],
    distanceTo: () => Infinity,
    ...more,
  };
}

/** A view in which each of `count` nodes runs the service `web`. */
export function largeView(count: number, prefix = 'n'): ClusterView {
  const nodes = Array.from(
    { length: count },
    (_, i) => [`${prefix}${i}`, `10.0.${i >> 8}.${i & 0xff}`] as const,
  );
  return viewOf(
    Object.fromEntries(nodes),
    nodes.map(([node, ip]) => instance('web', node, ip)),
  );
}

export function responderOf(
  view: ClusterView,
  settings: Partial<ZoneConfig> = {},
  counters = new Counters(),
): Responder {
  const responder = new Responder(seededRandom(1), counters);
  responder.update(view, { ...ZONE, ...settings }, true);
  return responder;
}
