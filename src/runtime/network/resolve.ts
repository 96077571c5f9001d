import { lookup as systemLookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { hostPort, ipBytes, ipText, isLinkLocal } from '../../base/address.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { MAX_PORT, pinLocalhost, splitHostPort } from '../../base/host-port.ts';
import { escapeLineForTerminal } from '../../base/terminal-escape.ts';
import type { ConflictingMember } from '../../serf/effects.ts';
import type { JoinFailure, JoinTarget } from '../../swim/delegate.ts';
import { codeOf } from '../../system/errors.ts';
import { sleep } from '../../system/timers.ts';
import { hostAddresses } from './interfaces.ts';

/** The maximum number of entries in one join. Operators normally list only a few seed nodes. */
export const MAX_JOIN_ENTRIES = 1_024;
/** The maximum number of addresses that are tried for one host name. The addresses are tried one after another. */
export const MAX_ADDRESSES_PER_NAME = 64;
/** The timeout for resolving one host name. An answer that arrives after the timeout is ignored. */
const LOOKUP_TIMEOUT_MS = 10_000;

/**
 * Join entries that resolve within this time are contacted together. The join does not wait for entries that resolve
 * more slowly.
 */
const TOGETHER_MS = 250;

/** `10`, `010` or `0x7f` */
const ADDRESS_PART = String.raw`(0x[\da-f]*|\d+)`;
/** Legacy IPv4 notations that the system resolver accepts: 010.1.2.3 means 8.1.2.3, and 10.1 means 10.0.0.1. */
const OLD_SPELLING = new RegExp(String.raw`^${ADDRESS_PART}(\.${ADDRESS_PART}){0,3}$`, 'i');

/** A parsed join entry: `[name/]host[:port]`. */
export interface JoinEntry {
  /** The node name, which precedes the slash in a join entry. This name is not checked against the peer's actual name. */
  readonly name: string | undefined;
  readonly host: string;
  readonly port: number;
}

export type Lookup = (host: string) => Promise<readonly string[]>;

export interface ResolveOptions {
  /**
   * The port that is used if a join entry specifies no port. The default equals this node's bind port (memberlist.md
   * 6.2).
   */
  readonly defaultPort: number;
  readonly signal: AbortSignal;
  readonly lookup?: Lookup | undefined;
  readonly timeoutMs?: number;
}

/** The addresses of one join entry, or an error message if the entry yields no address. */
export type ResolvedEntry = readonly JoinTarget[] | string;

/**
 * True if the join entry consists of go-discover arguments (cloud auto-join). Consul accepts such arguments as a join
 * address.
 */
export function isCloudAutoJoin(entry: string): boolean {
  return /^\s*(\w+=.*\s)?provider=/s.test(entry);
}

/**
 * Builds the error for a join entry that contains go-discover arguments. The error quotes only the provider, because
 * the other arguments may be credentials.
 */
export function cloudAutoJoinError(entry: string): string {
  const shown = `${/provider=[\w-]*/.exec(entry)?.[0]} ...`;
  return (
    `'${shown}' is not an address, so it cannot be joined. For cloud auto-join, install go-discover ` +
    `and put 'exec:discover addrs ${shown}' in retry_join`
  );
}

/**
 * Trims a join entry, and splits an entry that lists several addresses. An entry of the form `name/host` is not split,
 * because a node name may contain spaces.
 */
export function splitJoinEntry(entry: string): readonly string[] {
  const words = entry.split(/[\s,]+/).filter((word) => word !== '');
  return words.length === 0 || entry.includes('/') || isCloudAutoJoin(entry) ? [entry.trim()] : words;
}

/** Parses a join entry (memberlist.md 6.2). Throws `ERR_ADDRESS` or `ERR_RESOLVE` with Go's message. */
export function parseJoinEntry(entry: string, defaultPort: number): JoinEntry {
  const slash = entry.indexOf('/');
  if (slash === 0) throw invalid('empty node name provided');
  const name = slash < 0 ? undefined : entry.slice(0, slash);
  const place = entry.slice(slash + 1);
  if (!hasPort(place)) return { name, host: place.replace(/^[[\]]+|[[\]]+$/g, ''), port: defaultPort };
  const { host, port } = splitHostPort(place);
  return { name, host, port: parsePort(port) };
}

/** True if the text ends in `:port`. False for a bare IPv6 address, despite its colons. */
function hasPort(place: string): boolean {
  const colon = place.lastIndexOf(':');
  if (place.startsWith('[')) return colon > place.lastIndexOf(']');
  return colon >= 0 && place.indexOf(':') === colon;
}

function parsePort(text: string): number {
  const quoted = JSON.stringify(text);
  if (!/^\d+$/.test(text)) throw invalid(`strconv.ParseUint: parsing ${quoted}: invalid syntax`);
  const port = Number(text);
  if (port > MAX_PORT) throw invalid(`strconv.ParseUint: parsing ${quoted}: value out of range`);
  return port;
}

/** Contacts a batch of resolved join targets. */
export type Contact = (targets: readonly JoinTarget[]) => Promise<void>;

/**
 * Resolves every join entry to its addresses, in order. One entry's failure does not affect the others. If `contact` is
 * given, resolved entries are contacted while slow lookups continue. Rejects if `signal` aborts. Rejects with
 * ERR_JOIN_ENTRIES if there are too many entries.
 */
export async function resolveJoinEntries(
  given: readonly string[],
  options: ResolveOptions,
  contact?: Contact,
): Promise<readonly ResolvedEntry[]> {
  const entries = given.flatMap(splitJoinEntry);
  if (entries.length > MAX_JOIN_ENTRIES) {
    throw new CodedError(
      'ERR_JOIN_ENTRIES',
      `${entries.length} join addresses given, but the limit is ${MAX_JOIN_ENTRIES}; the address of one live member is enough`,
    );
  }
  const fresh: { readonly at: number; readonly targets: readonly JoinTarget[] }[] = [];
  const ended = new AbortController();
  const all = Promise.all(
    entries.map(async (text, at) => {
      const entry = await resolveEntry(text, options);
      if (typeof entry !== 'string') fresh.push({ at, targets: entry });
      return entry;
    }),
  ).finally(() => ended.abort());
  for (let isLast = false; !isLast;) {
    await sleep(TOGETHER_MS, { signal: AbortSignal.any([options.signal, ended.signal]) });
    options.signal.throwIfAborted();
    isLast = ended.signal.aborted;
    const known = fresh.splice(0).sort((a, b) => a.at - b.at);
    if (known.length > 0) await contact?.(known.flatMap(({ targets }) => targets));
  }
  return all;
}

async function resolveEntry(text: string, options: ResolveOptions): Promise<ResolvedEntry> {
  if (isCloudAutoJoin(text)) return cloudAutoJoinError(text);
  try {
    const { host, port } = parseJoinEntry(text, options.defaultPort);
    const ips = isIP(host) === 0 ? await lookUp(host, options) : [host];
    const distinct = [...new Set(ips.map(canonical))].slice(0, MAX_ADDRESSES_PER_NAME);
    return distinct.map((ip) => ({ address: { ip, port }, label: hostPort({ ip, port }) }));
  } catch (error) {
    return escapeLineForTerminal(`Failed to resolve ${text}: ${messageOf(error)}`);
  }
}

/** Resolves an IP or host name to its first address, preferably not a link-local one. Throws `lookup NAME: …` as Go does. */
export async function resolveHost(
  host: string,
  options: Omit<ResolveOptions, 'defaultPort'>,
): Promise<string> {
  if (isIP(pinLocalhost(host)) !== 0) return canonical(pinLocalhost(host));
  const ips = (await lookUp(host, options)).map(canonical);
  const first = ips[0] as string;
  // 169.254.0.0/16 works on its link, so neither Debian's 127.0.1.1 nor another host's address may replace it.
  const isOwn = (ip: string): boolean =>
    !ip.startsWith('127.') && hostAddresses().some((own) => own.ip === ip);
  const isBetter = (ip: string): boolean => !isLinkLocal(ip) && (isIP(first) === 6 || isOwn(ip));
  return (isLinkLocal(first) ? ips.find(isBetter) : undefined) ?? first;
}

async function lookUp(
  host: string,
  options: Omit<ResolveOptions, 'defaultPort'>,
): Promise<readonly string[]> {
  const { lookup = lookUpInSystem, timeoutMs = LOOKUP_TIMEOUT_MS, signal } = options;
  if (host === '' || OLD_SPELLING.test(host)) throw invalid(`lookup ${host}: no such host`);
  const answered = new AbortController();
  const cutOff = sleep(timeoutMs, { signal: AbortSignal.any([signal, answered.signal]) });
  try {
    const ips = await Promise.race([lookup(host), cutOff]);
    if (ips === undefined) throw invalid(`lookup ${host}: i/o timeout`);
    if (ips.length === 0) throw invalid(`lookup ${host}: no such host`);
    return ips;
  } catch (error) {
    throw error instanceof CodedError ? error : invalid(`lookup ${host}: ${lookupText(error)}`, error);
  } finally {
    answered.abort();
  }
}

async function lookUpInSystem(host: string): Promise<readonly string[]> {
  const found = await systemLookup(host, { all: true, order: 'verbatim' });
  return found.map((entry) => entry.address);
}

function lookupText(error: unknown): string {
  switch (codeOf(error)) {
    case 'ENOTFOUND':
    case 'ENODATA':
      return 'no such host';
    case 'EAI_AGAIN':
      return 'Temporary failure in name resolution';
    default:
      return messageOf(error);
  }
}

/** Normalizes an IP address. An IPv6 zone is kept, because a link-local address is unusable without its zone. */
function canonical(ip: string): string {
  if (ip.includes('%')) return ip;
  const bytes = ipBytes(ip);
  return (bytes === undefined ? undefined : ipText(bytes)) ?? ip;
}

function invalid(message: string, cause?: unknown): CodedError {
  return new CodedError('ERR_RESOLVE', message, { cause });
}

/**
 * Builds the error for a join that reached no node. The error lists each failure in address order, in Serf's wording
 * (agent.md 6).
 */
export function joinError(entries: readonly ResolvedEntry[], failures: readonly JoinFailure[]): CodedError {
  const reasons = new Map(failures.map(({ target, text }) => [target, text]));
  const lines: string[] = [];
  for (const entry of entries) {
    if (typeof entry === 'string') lines.push(entry);
    else
      for (const target of entry)
        lines.push(escapeLineForTerminal(`Failed to join ${target.label}: ${reasons.get(target)}`));
  }
  const heading = lines.length === 1 ? '1 error occurred:' : `${lines.length} errors occurred:`;
  const list = lines.map((line) => `\t* ${line}\n`).join('');
  return new CodedError('ERR_JOIN_FAILED', `${heading}\n${list}\n`);
}

/**
 * Builds the warning for a join that found another member with this node's name. The warning states the consequence and
 * the fix.
 */
export function nameTaken(name: string, { address, votes }: ConflictingMember): string {
  const consequence = votes
    ? 'the members vote, and this node stops if the members assign the name to the other address'
    : 'the members keep the existing node and ignore this node';
  return (
    `the name '${name}' is already used by ${hostPort(address)}: ${consequence}. ` +
    'Start this node under another name, or stop the other node first'
  );
}
