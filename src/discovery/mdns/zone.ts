import { ipBytes } from '../../base/address.ts';
import { bytesOfText, textOfBytes } from '../../base/bytes.ts';
import { CodedError } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import {
  type DnsMessage,
  type DnsQuestion,
  type DnsRecord,
  DnsType,
  MAX_LABEL_BYTES,
  MAX_NAME_BYTES,
  nameSize,
} from './dns.ts';

/**
 * What one agent is known by to those who ask for its cluster, the answers to them, and what is learnt from answers (agent.md
 * 12).
 */

/** Browsers of services ask for this name first (RFC 6763, 9). */
const ENUMERATION = '_services._dns-sd._udp.local';

/** Who announces itself, and as a member of what. */
export interface Announcement {
  /** The name of `-discover`. */
  readonly cluster: string;
  readonly nodeName: string;
  readonly hostName: string;
  /** What other members reach the node at. */
  readonly address: Address;
}

/** Records, and the questions that they answer. */
type Answer = readonly [name: string, types: readonly number[], records: readonly DnsRecord[]];

/** What one agent answers. Names compare byte by byte: case matters. */
export interface Zone {
  readonly service: string;
  readonly answers: readonly Answer[];
}

/** What browsers of services ask for. */
const BROWSING = [DnsType.ptr, DnsType.any];

/**
 * The service name of a cluster.
 *
 * @throws CodedError `ERR_MDNS_NAME` when DNS has no room for it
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
 * The records of an agent.
 *
 * @throws CodedError `ERR_MDNS_NAME` when DNS has no room for a name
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
      // Askers understand an agent only when one message holds everything.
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
    `${what} does not fit DNS: parts between dots have 1 to ${MAX_LABEL_BYTES} bytes, all together ${MAX_NAME_BYTES}`,
  );
}

/** A name of labels that DNS allows: longer ones are cut in pieces, which keeps different names different. */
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

/** The question of a poll. */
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
 * What the agent says to a message: nothing, or one response to its questions, or two where some of them prefer a
 * direct answer: those get the query's id, the others 0.
 */
export function responsesTo(zone: Zone, query: DnsMessage): readonly DnsMessage[] {
  if (query.response || query.opcode !== 0 || query.rcode !== 0 || query.truncated) return [];
  return [false, true].flatMap((direct) => {
    const asked = query.questions.filter((question) => question.directPreferred === direct);
    // A record is said once, however often a message asks for it, so that no question makes a long answer.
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
 * Where the agents that a response names can be joined. An agent counts when the message has all of it (agent.md 12):
 * port, address and description, under a name of this service. Other services answer in the same group.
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

/** False for the unspecified address and for groups: no agent can be joined there. */
function isJoinable(ip: string): boolean {
  const bytes = ipBytes(ip);
  if (bytes === undefined || bytes.every((byte) => byte === 0)) return false;
  const first = bytes[0] as number;
  return bytes.length === 4 ? first < 224 : first !== 0xff;
}
