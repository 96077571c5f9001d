import { join } from 'node:path';
import { strayDutyTags } from '../../api/duties.ts';
import { decodeBase64 } from '../../base/base64.ts';
import { bytesOfText } from '../../base/bytes.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { readPort, splitHostPort } from '../../base/host-port.ts';
import type { Address } from '../../base/machine.ts';
import { TRACE_LEVELS, type TraceLevel } from '../../base/trace.ts';
import { OTHERS_MAY, type OthersMay } from '../../rpc/protocol.ts';
import { PROFILES, type ProfileName } from '../../swim/config.ts';
import { NO_PORT, resolveAddress } from '../address.ts';
import type { ConfigHost } from '../host.ts';
import type { MergedConfig } from '../read/merge.ts';
import type { AgentSettings, LogFormat, MetricsTarget } from '../settings.ts';
import type { ConfigKey, ConfigValues } from '../table/table.ts';
import { isLoopback } from './http.ts';
import { interfaceAddress } from './interface.ts';
import { readSecretFile } from './secrets.ts';

/** Texts of a configuration as what they stand for; each refuses what it cannot read in Serf's words. */

const LOG_FORMATS = ['text', 'json'] as const satisfies readonly LogFormat[];

/** Serf's floor for `retry_interval` and `broadcast_timeout`. */
const MIN_INTERVAL_MS = 1_000;

/** The snapshot in a state directory. */
const SNAPSHOT_NAME = 'serf.snapshot';

/** A label is announced with one length byte. */
const MAX_LABEL_BYTES = 255;

/** The one of `words` that a text is, or an error that says what is wrong with it. */
function oneOf<T extends string>(words: readonly T[], text: string, code: string, wrong: string): T {
  const found = words.find((word) => word === text);
  if (found !== undefined) return found;
  throw new CodedError(code, wrong);
}

/**
 * A log level in any case.
 *
 * @throws CodedError `ERR_LOG_LEVEL` with Serf's text
 */
export function parseLogLevel(text: string): TraceLevel {
  const level = text.toUpperCase();
  const valid = `Valid log levels are: [${TRACE_LEVELS.join(' ')}]`;
  return oneOf(TRACE_LEVELS, level, 'ERR_LOG_LEVEL', `Invalid log level: ${level}. ${valid}`);
}

const POSITIVE: readonly ConfigKey[] = [
  'user_event_size_limit',
  'query_size_limit',
  'query_response_size_limit',
  'reconnect_interval',
  'reconnect_timeout',
  'tombstone_timeout',
];

const NOT_NEGATIVE: readonly ConfigKey[] = ['handler_timeout', 'dead_node_reclaim_time'];

/** The file of a longer history would be too large for the next start to read. */
const MAX_VALUES: Readonly<Partial<Record<ConfigKey, number>>> = { history_size: 100_000 };

/**
 * Refuses a number that its key cannot have.
 *
 * @throws CodedError `ERR_CONFIG_RANGE`
 */
export function badNumber(key: ConfigKey, { values, origins }: MergedConfig): undefined {
  const value = values[key];
  const lowest = POSITIVE.includes(key) ? Number.MIN_VALUE : NOT_NEGATIVE.includes(key) ? 0 : -Infinity;
  const highest = MAX_VALUES[key] ?? Number.POSITIVE_INFINITY;
  if (typeof value !== 'number' || (value >= lowest && value <= highest)) return undefined;
  const at = origins.get(key)?.at(-1)?.at ?? '';
  const rule = value < lowest ? 'must not be negative' : `must not be above ${highest}`;
  throw new CodedError('ERR_CONFIG_RANGE', `Invalid '${key}' (${at}): ${rule}`);
}

export function tagsOf(values: ConfigValues, notes: string[]): ReadonlyMap<string, string> {
  const stray = strayDutyTags(values.tags.keys());
  if (stray !== undefined) notes.push(`Warning: tags ${stray}`);
  if (values.role === '') return values.tags;
  notes.push("Deprecation warning: 'Role' has been replaced with 'Tags'");
  return new Map([...values.tags, ['role', values.role]]);
}

export function raiseIntervals(values: ConfigValues, notes: string[]): ConfigValues {
  const raise = (name: string, value: number): number => {
    if (value >= MIN_INTERVAL_MS) return value;
    notes.push(`Warning: '${name}' is too low. Setting to 1s`);
    return MIN_INTERVAL_MS;
  };
  return {
    ...values,
    retry_interval: raise('RetryInterval', values.retry_interval),
    broadcast_timeout: raise('BroadcastTimeout', values.broadcast_timeout),
  };
}

export async function bindAddress(values: ConfigValues, host: ConfigHost, notes: string[]): Promise<Address> {
  const bind = await explained('Invalid bind address', resolveAddress(values.bind, host.lookup));
  if (values.interface === '') return bind;
  const ip = interfaceAddress(values.interface, bind.ip, host);
  if (ip === bind.ip) return bind;
  notes.push(`Using interface '${values.interface}' address '${ip}'`);
  return { ip, port: bind.port };
}

export async function advertisedAddress(
  values: ConfigValues,
  host: ConfigHost,
): Promise<Address | undefined> {
  if (values.advertise === '') return undefined;
  if (values.advertise.startsWith(':')) {
    throw new CodedError(
      'ERR_ADDRESS',
      `Invalid advertise address: address ${values.advertise}: missing host, which others need to reach this node`,
    );
  }
  return await explained('Invalid advertise address', resolveAddress(values.advertise, host.lookup));
}

async function explained<T>(prefix: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw new CodedError('ERR_ADDRESS', `${prefix}: ${messageOf(error)}`, { cause: error });
  }
}

/** The length of the key is judged where it is used. */
export async function encryptionKey(values: ConfigValues): Promise<Uint8Array | undefined> {
  const text = await secretOf('encrypt_key', values.encrypt_key, values.encrypt_key_file);
  if (text === '') return undefined;
  try {
    return decodeBase64(text);
  } catch (error) {
    throw new CodedError('ERR_ENCRYPT_KEY', `Invalid encryption key: ${messageOf(error)}`, { cause: error });
  }
}

/** The key RPC clients must present; empty for none. */
export function rpcKey(values: ConfigValues): Promise<string> {
  return secretOf('rpc_auth', values.rpc_auth, values.rpc_auth_file);
}

/** What clients without a key may do who are neither root nor the agent's user. */
export function parseOthers({ rpc_others: text }: ConfigValues): OthersMay {
  const wrong = `Invalid rpc_others '${text}': give one of ${OTHERS_MAY.join(', ')}`;
  return oneOf(OTHERS_MAY, text, 'ERR_RPC_ACCESS', wrong);
}

/** The number of the group that may use the unix socket; undefined for none. */
export function socketGroup({ rpc_socket_group: name }: ConfigValues, host: ConfigHost): number | undefined {
  if (name === '') return undefined;
  const gid = host.group(name);
  if (gid !== undefined) return gid;
  throw new CodedError(
    'ERR_RPC_ACCESS',
    `Invalid rpc_socket_group '${name}': no such group; create it with: groupadd --system ${name}`,
  );
}

/** One warning where people on other hosts may use the RPC port and nothing asks them who they are. */
export function openPortNotes(
  { rpc_addr: address, rpc_others: others }: ConfigValues,
  key: string,
): string[] {
  const isLocal = isLoopback(address.slice(0, address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1'));
  if (key !== '' || isLocal || address === NO_PORT || others === 'none') return [];
  return [
    `Warning: the RPC port ${address} is open to other hosts without a key: whoever reaches it may ${OPEN_TO[others] ?? ''}; set rpc_auth_file, or rpc_addr to 127.0.0.1:7373`,
  ];
}

const OPEN_TO: Readonly<Record<string, string>> = {
  read: 'see all members and their tags',
  use: 'send events and queries, which run handlers, and join clusters',
  all: 'read keys, end this agent and do all else that Serf allows',
};

/** Warns who keeps others from handlers at the RPC port, and lets them in where the nodes talk to each other. */
export function openGossipNotes({
  config: { values },
  encryptKey,
  handlers,
  supervised,
}: Pick<AgentSettings, 'config' | 'encryptKey' | 'handlers' | 'supervised'>): string[] {
  const isStrict = values.rpc_others === 'none' || values.rpc_others === 'read';
  const hasKey = encryptKey !== undefined || values.keyring_file !== '';
  if (!isStrict || hasKey || handlers.length + supervised.length === 0) return [];
  return [
    "Warning: without a gossip key whoever reaches this node can join it and start its handlers, every user of this host too; set keyring_file or encrypt_key_file, with a key from 'reeve keygen'",
  ];
}

async function secretOf(key: 'encrypt_key' | 'rpc_auth', text: string, file: string): Promise<string> {
  if (file === '') return text;
  if (text === '') return await readSecretFile(`${key}_file`, file);
  throw new CodedError(
    'ERR_CONFIG_EXCLUSIVE',
    `'${key}' and '${key}_file' exclude each other: give one of them`,
  );
}

/** Whoever lets the agent keep state wants it to find its cluster again. */
export function snapshotPathOf(values: ConfigValues): string {
  if (values.snapshot_path !== '' || values.state_dir === '') return values.snapshot_path;
  return join(values.state_dir, SNAPSHOT_NAME);
}

export function parseProfile(text: string): ProfileName {
  const names = Object.keys(PROFILES) as readonly ProfileName[];
  return oneOf(names, text, 'ERR_PROFILE', `Unknown profile: ${text}`);
}

export function parseLogFormat(text: string): LogFormat {
  const wrong = `Invalid log format: ${text}. Valid log formats are: [${LOG_FORMATS.join(' ')}]`;
  return oneOf(LOG_FORMATS, text.toLowerCase(), 'ERR_LOG_FORMAT', wrong);
}

export function parseLabel(text: string): string {
  const label = bytesOfText(text);
  if (label.length <= MAX_LABEL_BYTES) return text;
  throw new CodedError(
    'ERR_LABEL',
    `Invalid label: ${label.length} bytes, at most ${MAX_LABEL_BYTES} are allowed`,
  );
}

/** Names of RFC 5424, as Serf's syslog library and `logger -p` know them. */
const FACILITIES = [
  ...['KERN', 'USER', 'MAIL', 'DAEMON', 'AUTH', 'SYSLOG', 'LPR', 'NEWS', 'UUCP', 'CRON', 'AUTHPRIV', 'FTP'],
  ...['LOCAL0', 'LOCAL1', 'LOCAL2', 'LOCAL3', 'LOCAL4', 'LOCAL5', 'LOCAL6', 'LOCAL7'],
];

/** The facility to log to, in lower case; undefined where syslog is off. */
export function parseFacility({ enable_syslog, syslog_facility }: ConfigValues): string | undefined {
  if (!enable_syslog) return undefined;
  if (FACILITIES.includes(syslog_facility.toUpperCase())) return syslog_facility.toLowerCase();
  throw new CodedError(
    'ERR_SYSLOG',
    `Syslog setup failed: invalid syslog facility: ${syslog_facility}. Valid facilities are: [${FACILITIES.join(' ')}]`,
  );
}

/** Where metrics go: host and port; undefined for an empty text. */
export function parseMetricsAddress(sink: 'statsd' | 'statsite', text: string): MetricsTarget | undefined {
  if (text === '') return undefined;
  try {
    const { host, port: portText } = splitHostPort(text);
    const port = readPort(portText);
    if (host !== '' && port > 0) return { host, port };
    throw new CodedError('ERR_ADDRESS', `address ${text}: write it like 127.0.0.1:8125`);
  } catch (error) {
    throw new CodedError('ERR_METRICS', `Failed to start ${sink} sink. Got: ${messageOf(error)}`, {
      cause: error,
    });
  }
}
