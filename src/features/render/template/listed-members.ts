// Reads a member list in the format of `members -format=json`.

import { SERVICES_TAG } from '../../../api/services.ts';
import { ipBytes } from '../../../base/address.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { MEMBER_STATUSES, type MemberInfo } from '../../../events/event.ts';
import { NO_VERSIONS } from '../../../feature-api/saved-entries.ts';
import { readBytes } from '../../../system/files/read-text.ts';
import { textOfDataFile } from '../../../system/files/utf8.ts';
import type { InstanceSource } from '../../../view-policy/view.ts';
import { listedInstances } from './listed-instances.ts';

/** The size limit for a member list. Each member takes a few hundred bytes. */
const MAX_MEMBERS_BYTES = 64 << 20;

const { raw } = String;

/** `[fd00::7]` */
const IPV6_HOST = raw`\[([^\]]*)\]`;
/** `10.0.0.7` */
const IPV4_HOST = '([^:]*)';
/** `:7946` */
const PORT = raw`:(\d+)`;
const HOST_AND_PORT = new RegExp(`^(?:${IPV6_HOST}|${IPV4_HOST})(?:${PORT})?$`);

/**
 * Reads the members from a JSON file. The file contains either a member list or an object with the key `members`.
 *
 * @throws CodedError `ERR_MEMBERS_FILE` naming the member and the field
 */
export function readMembers(path: string): readonly MemberInfo[] {
  return readList(path, membersOf);
}

/**
 * Reads the service instances from a file that contains the output of `services -json`. If no file is given, only
 * `role` tags define instances.
 *
 * @throws CodedError `ERR_MEMBERS_FILE` if the file is invalid, or is missing although a member defines services
 */
export function readInstances(path: string, members: readonly MemberInfo[]): InstanceSource {
  if (path !== '') return readList(path, listedInstances);
  const wrong = (why: string): CodedError => new CodedError('ERR_MEMBERS_FILE', why);
  if (members.every(({ tags }) => !tags.has(SERVICES_TAG))) return listedInstances([], wrong);
  throw wrong(
    "the given member list does not include the members' service definitions; save the output of 'reeve services -json' in a file, and pass the file with -services",
  );
}

function readList<T>(path: string, parse: (value: unknown, wrong: (why: string) => CodedError) => T): T {
  const wrong = (why: string, cause?: unknown): CodedError =>
    new CodedError('ERR_MEMBERS_FILE', `${path}: ${why}`, { cause });
  let value: unknown;
  try {
    value = JSON.parse(textOfDataFile(readBytes(path, MAX_MEMBERS_BYTES)));
  } catch (error) {
    throw wrong(messageOf(error), error);
  }
  return parse(value, wrong);
}

/**
 * Extracts the members from parsed JSON, which is either a member list or an object with the key `members`.
 *
 * @param wrong creates the error from a description of the problem
 */
export function membersOf(value: unknown, wrong: (why: string) => CodedError): readonly MemberInfo[] {
  const list: unknown = Array.isArray(value) ? value : fieldsOf(value)['members'];
  // Serf writes null for a list without entries.
  if (list === null) return [];
  if (!Array.isArray(list))
    throw wrong("it has no 'members' list; create the file with 'members -format=json'");
  return list.map((entry: unknown, index) => memberOf(entry, (why) => wrong(`members[${index}]: ${why}`)));
}

function memberOf(entry: unknown, wrong: (why: string) => CodedError): MemberInfo {
  const fields = fieldsOf(entry);
  const { name, addr, status = 'alive', tags = {}, port } = fields;
  if (typeof name !== 'string') throw wrong("'name' must be a string");
  if (typeof addr !== 'string') throw wrong("'addr' must be a string, such as 10.0.0.7:7946");
  const [, v6, v4, suffix] = HOST_AND_PORT.exec(addr) ?? [];
  const host = v6 ?? v4 ?? addr;
  const bytes = host === '' ? new Uint8Array(0) : ipBytes(host);
  if (bytes === undefined) throw wrong(`'addr' is ${JSON.stringify(addr)}, which is not an IP address`);
  const known = MEMBER_STATUSES.find((candidate) => candidate === status);
  if (known === undefined) throw wrong(`'status' must be one of ${MEMBER_STATUSES.join(', ')}`);
  const texts = Object.entries(fieldsOf(tags));
  if (texts.some(([, text]) => typeof text !== 'string')) throw wrong("'tags' must be an object of strings");
  return {
    ...placeholderMember(name),
    addr: bytes,
    port: typeof port === 'number' ? port : Number(suffix ?? 0),
    tags: new Map(texts as [string, string][]),
    status: known,
  };
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}

export function placeholderMember(name: string): MemberInfo {
  return {
    name,
    addr: new Uint8Array(0),
    port: 0,
    tags: new Map(),
    status: 'none',
    ...NO_VERSIONS,
  };
}
