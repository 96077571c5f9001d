// Builds one agent's DNS records and that agent's responses to queries. Also parses the responses of other agents
// (agent.md 12).

import { ipBytes } from '../../../base/address.ts';
import { bytesOfText, textOfBytes } from '../../../base/bytes.ts';
import { CodedError } from '../../../base/errors.ts';
import type { Address } from '../../../base/machine.ts';
import {
  type DnsMessage,
  type DnsQuestion,
  type DnsRecord,
  DnsType,
  nameSize,
} from '../../dns/core/codec.ts';
import { MAX_LABEL_BYTES, MAX_NAME_BYTES } from '../../dns/core/reader.ts';

/** DNS service browsers query this name first, to get a list of the available services (RFC 6763, 9). */
const ENUMERATION = '_services._dns-sd._udp.local';

export interface Announcement {
  /** The value of `-discover`. */
  readonly cluster: string;
  readonly nodeName: string;
  readonly hostName: string;
  /** The address at which other members reach the node. */
  readonly address: Address;
}

/**
 * The DNS records that answer a question. The question must ask for `name`, and the question's type must be in `types`.
 */
type Answer = readonly [name: string, types: readonly number[], records: readonly DnsRecord[]];

/** The records that one agent serves. Names are compared byte by byte, so they are case-sensitive. */
export interface Zone {
  readonly service: string;
  readonly answers: readonly Answer[];
}

/** The record types that service browsers query. */
const BROWSING = [DnsType.ptr, DnsType.any];

/**
 * The service name of a cluster.
 *
 * @throws CodedError `ERR_MDNS_NAME` if the service name is too long for DNS
 */
export function serviceName(cluster: string): string {
  const service = `_serf_${cluster}._tcp.local`;
  const fits = service.split('.').every((label) => {
    const size = bytesOfText(label).length;
    return size > 0 && size <= MAX_LABEL_BYTES;
  });
  if (!fits) throw tooLongError(`cluster name '${cluster}'`);
  return service;
}

/**
 * Builds the records of an agent.
 *
 * @throws CodedError `ERR_MDNS_NAME` if a name is too long for DNS
 */
export function createZone({ cluster, nodeName, hostName, address }: Announcement): Zone {
  const service = serviceName(cluster);
  const nodeLabels = labels(nodeName);
  const instance = `${nodeLabels}.${service}`;
  const host = labels(hostName) || 'localhost';
  if (nodeLabels === '' || nameSize(instance) > MAX_NAME_BYTES)
    throw tooLongError(`node name '${nodeName}' in cluster '${cluster}'`);
  const pointer = { type: 'ptr', name: service, target: instance } as const;
  const location = { type: 'srv', name: instance, target: host, port: address.port } as const;
  const ip = { type: 'address', name: host, ip: address.ip } as const;
  const description = { type: 'txt', name: instance, texts: [`Serf '${cluster}' cluster`] } as const;
  const ipType = address.ip.includes(':') ? DnsType.aaaa : DnsType.a;
  return {
    service,
    answers: [
      [ENUMERATION, BROWSING, [{ type: 'ptr', name: ENUMERATION, target: service }]],
      // Clients recognize an agent only if a single message contains all of the agent's records.
      [service, BROWSING, [pointer, location, ip, description]],
      [instance, [DnsType.any], [location, ip, description]],
      [instance, [DnsType.srv], [location, ip]],
      [instance, [DnsType.txt], [description]],
      [instance, [ipType], [ip]],
      [host, [ipType], [ip]],
    ],
  };
}

function tooLongError(what: string): CodedError {
  return new CodedError(
    'ERR_MDNS_NAME',
    `${what} is not a valid DNS name: each part between dots must be 1 to ${MAX_LABEL_BYTES} bytes, and the whole name must be at most ${MAX_NAME_BYTES} bytes`,
  );
}

/** Splits labels that are too long for DNS. Splitting, unlike truncation, keeps different names distinct. */
function labels(name: string): string {
  return name
    .split('.')
    .flatMap((label) => {
      const bytes = bytesOfText(label);
      const pieces = Math.ceil(bytes.length / MAX_LABEL_BYTES);
      return Array.from({ length: pieces }, (_, i) =>
        textOfBytes(bytes.subarray(i * MAX_LABEL_BYTES, (i + 1) * MAX_LABEL_BYTES)),
      );
    })
    .join('.');
}

export function pollQuery(service: string): DnsMessage {
  return {
    id: 0,
    response: false,
    opcode: 0,
    rcode: 0,
    truncated: false,
    questions: [{ name: service, type: DnsType.ptr, directPreferred: false }],
    records: [],
  };
}

/**
 * Builds up to two responses to a query. Questions that request a unicast response are answered in a message with the
 * query's ID. The other questions are answered in a separate message with ID 0.
 */
export function responsesTo(zone: Zone, query: DnsMessage): readonly DnsMessage[] {
  if (query.response || query.opcode !== 0 || query.rcode !== 0 || query.truncated) return [];
  return [false, true].flatMap((direct) => {
    const asked = query.questions.filter((question) => question.directPreferred === direct);
    // Each record is sent once, however often it is requested, so that a query cannot amplify the response.
    const records = [...new Set(asked.flatMap((question) => recordsFor(zone, question)))];
    if (records.length === 0) return [];
    return [{ ...query, id: direct ? query.id : 0, response: true, questions: [], records }];
  });
}

function recordsFor({ answers }: Zone, question: DnsQuestion): readonly DnsRecord[] {
  return answers.flatMap(([name, types, records]) =>
    name === question.name && types.includes(question.type) ? records : [],
  );
}

/**
 * Returns the join addresses of the agents in a response. Other services use the same multicast group. An agent is
 * therefore included only if the message lists the agent's port, address and description under this service's name
 * (agent.md 12).
 */
export function agentsIn(message: DnsMessage, service: string): readonly Address[] {
  const { response, opcode, rcode, records } = message;
  if (!response || opcode !== 0 || rcode !== 0) return [];
  const described = new Set(records.filter((record) => record.type === 'txt').map(({ name }) => name));
  const ips = new Map(
    records.flatMap((record) => (record.type === 'address' ? [[record.name, record.ip] as const] : [])),
  );
  return records.flatMap((record) => {
    if (record.type !== 'srv' || record.port === 0) return [];
    if (!record.name.endsWith(`.${service}`) || !described.has(record.name)) return [];
    const ip = ips.get(record.target);
    return ip === undefined || !isJoinable(ip) ? [] : [{ ip, port: record.port }];
  });
}

/** Returns false if `ip` is the unspecified address or a multicast address. */
function isJoinable(ip: string): boolean {
  const bytes = ipBytes(ip);
  if (bytes === undefined || bytes.every((byte) => byte === 0)) return false;
  const first = bytes[0] as number;
  return bytes.length === 4 ? first < 224 : first !== 0xff;
}
