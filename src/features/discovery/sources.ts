import type { SrvRecord } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { hostPort } from '../../base/address.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import {
  cloudAutoJoinError,
  isCloudAutoJoin,
  MAX_JOIN_ENTRIES,
  splitJoinEntry,
} from '../../runtime/network/resolve.ts';
import { codeOf } from '../../system/errors.ts';
import { NOT_UTF8, REPLACEMENT, textOfFile } from '../../system/files/utf8.ts';
import type { Environment } from '../../system/programs/run-program.ts';
import { type ProgramEnd, runProgram } from '../../system/programs/run-program.ts';
import { diagnoseCommand } from '../../system/programs/script-diagnostics.ts';
import { shownCommand } from '../../system/programs/shown-command.ts';
import { namesToQuery, type SearchList, systemSearchList } from './search-list.ts';

/** Prefixes of dynamic sources of join addresses. Each source is queried again for every attempt. */
const SCHEMES = ['srv+', 'file:', 'exec:'] as const;

type Scheme = (typeof SCHEMES)[number];

export interface SourceOptions {
  readonly signal: AbortSignal;
  /** Addresses that are already known, such as those found by multicast DNS. */
  readonly discovered?: readonly string[];
  /** The environment for `exec:` commands. */
  readonly env: Environment;
  /** Looks up SRV records. Defaults to the system's name servers. */
  readonly lookupService?: ServiceLookup;
  /** Receives each source's number of addresses, or undefined if it has failed. */
  readonly onResult?: (entry: string, count: number | undefined) => void;
}

/** The join addresses, and an error message for each source that failed and each line that was skipped. */
export interface Expanded {
  readonly addresses: readonly string[];
  readonly problems: readonly string[];
}

/** True if a join entry is a dynamic source (see `SCHEMES`) rather than an address. */
export function isSource(entry: string): boolean {
  return schemeOf(entry.trim()) !== undefined;
}

export function isCommand(entry: string): boolean {
  return schemeOf(entry.trim()) === 'exec:';
}

/** Returns a join entry in the form for a log, which omits the arguments of a command. */
export function shownEntry(entry: string): string {
  return isCommand(entry) ? `exec:${shownCommand(entry.trim().slice('exec:'.length))}` : entry;
}

/**
 * Replaces each source with its current addresses. Plain addresses keep their position in the list. A failing source
 * does not affect the other entries.
 * @throws CodedError `ERR_JOIN_SOURCE` if there were errors and no addresses
 */
export async function expandSources(entries: readonly string[], options: SourceOptions): Promise<Expanded> {
  const skipped: string[] = [];
  const results = await Promise.allSettled(entries.map((entry) => expand(entry.trim(), options, skipped)));
  const failures = results.flatMap((result, i) => {
    const entry = entries[i] ?? '';
    if (isSource(entry))
      options.onResult?.(entry, result.status === 'fulfilled' ? result.value.length : undefined);
    if (isCloudAutoJoin(entry)) return cloudAutoJoinError(entry);
    return result.status === 'fulfilled'
      ? []
      : `Failed to get join addresses from ${shownEntry(entry)}: ${messageOf(result.reason)}`;
  });
  const problems = [...failures, ...skipped];
  const named = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  const found = [...named, ...(options.discovered ?? [])];
  if (found.length === 0 && problems.length > 0) throw new CodedError('ERR_JOIN_SOURCE', problems.join('; '));
  return { addresses: [...new Set(found)].slice(0, MAX_JOIN_ENTRIES), problems };
}

/** @param skipped receives a message about input that is ignored */
async function expand(entry: string, options: SourceOptions, skipped: string[]): Promise<readonly string[]> {
  const scheme = schemeOf(entry);
  if (scheme === undefined) return isCloudAutoJoin(entry) ? [] : splitJoinEntry(entry);
  const place = entry.slice(scheme.length).trim();
  if (place === '') throw new CodedError('ERR_JOIN_SOURCE', `nothing follows '${scheme}'`);
  const found = await lookUp(scheme, place, options, skipped);
  const nested = found.find(isSource);
  if (nested === undefined) return found;
  const text = `this join source returned another join source, ${shownEntry(nested)}; a source may return only addresses`;
  throw new CodedError('ERR_JOIN_SOURCE', text);
}

async function lookUp(
  scheme: Scheme,
  place: string,
  options: SourceOptions,
  skipped: string[],
): Promise<readonly string[]> {
  switch (scheme) {
    case 'srv+':
      return await lookUpService(
        place,
        options.lookupService ?? searching(systemServiceLookup, await systemSearchList(options.env)),
      );
    case 'file:':
      return validAddressesIn(place, await readSource(place), skipped);
    case 'exec:':
      return addressesIn(await runSource(place, options));
  }
}

export function schemeOf(entry: string): Scheme | undefined {
  return SCHEMES.find((scheme) => entry.startsWith(scheme));
}

/** Maximum number of SRV records used per service. */
export const MAX_SERVICE_RECORDS = 64;
/** The timeout and the number of attempts for a DNS lookup. Both apply per name server. */
const LOOKUP_TIMEOUT_MS = 3_000;
const LOOKUP_TRIES = 2;

export type ServiceLookup = (
  service: string,
) => Promise<readonly Pick<SrvRecord, 'name' | 'port' | 'priority'>[]>;

/** Queries the system's name servers. Reads the resolver configuration again for each lookup. */
const systemServiceLookup: ServiceLookup = (service) =>
  new Resolver({ timeout: LOOKUP_TIMEOUT_MS, tries: LOOKUP_TRIES }).resolveSrv(service);

/** Appends each search domain to the service name in turn, and returns the first records that a lookup finds. */
export function searching(lookup: ServiceLookup, list: SearchList): ServiceLookup {
  return async (service) => {
    let failure: unknown;
    for (const name of namesToQuery(service, list)) {
      // After a timeout, skip the other search domains, which would probably time out too. Only the name without a
      // search domain is still tried.
      if (codeOf(failure) === 'ETIMEOUT' && name !== service) continue;
      try {
        const records = await lookup(name);
        if (records.length > 0) return records;
      } catch (error) {
        if (codeOf(failure) !== 'ETIMEOUT') failure = error;
      }
    }
    if (failure !== undefined) throw failure;
    return [];
  };
}

/** The `host:port` of each SRV target, lowest priority number first. */
export async function lookUpService(service: string, lookup: ServiceLookup): Promise<readonly string[]> {
  const records = [...(await lookup(service))].sort((a, b) => a.priority - b.priority);
  const places = records
    .filter(({ name }) => name !== '' && name !== '.')
    .slice(0, MAX_SERVICE_RECORDS)
    .map(({ name, port }) => hostPort({ ip: name, port }));
  if (places.length > 0) return places;
  throw new CodedError('ERR_JOIN_SOURCE', `the service is not available; check the SRV record of ${service}`);
}

/** Maximum size of a file or command output with join addresses. Anything larger is unlikely to be a seed list. */
export const MAX_SOURCE_BYTES = 64 * 1024;

/** Parses whitespace-separated join addresses. `#` starts a comment that runs to the end of the line. */
export function addressesIn(text: string): readonly string[] {
  return text.replace(/#.*/g, '').match(/\S+/g) ?? [];
}

/** Leaves out the addresses that are not UTF-8, and reports the first. The agent can still join through the others. */
function validAddressesIn(path: string, text: string, skipped: string[]): readonly string[] {
  const isValid = (address: string): boolean => !address.includes(REPLACEMENT);
  const index = text.split('\n').findIndex((line) => !addressesIn(line).every(isValid));
  if (index >= 0) skipped.push(`Ignoring a join address in ${path}: line ${index + 1} ${NOT_UTF8}`);
  return addressesIn(text).filter(isValid);
}

/** Reads a file of join addresses. Rejects if the file is unreadable, too large or not a regular file. */
async function readSource(path: string): Promise<string> {
  // Open without blocking, because a pipe with no writer would delay all other join entries.
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const stats = await file.stat();
  if (!stats.isFile()) throw new CodedError('ERR_JOIN_SOURCE', `${path} is not a regular file`);
  if (stats.size > MAX_SOURCE_BYTES) {
    const text = `${path} has ${stats.size} bytes, but the limit is ${MAX_SOURCE_BYTES} bytes`;
    throw new CodedError('ERR_JOIN_SOURCE', text);
  }
  const { bytesRead, buffer } = await file.read(Buffer.alloc(MAX_SOURCE_BYTES), 0, MAX_SOURCE_BYTES, 0);
  return textOfFile(buffer.subarray(0, bytesRead));
}

const COMMAND_TIMEOUT_MS = 10_000;
/** If a command fails, the error message quotes this many characters from the end of the command's stderr. */
const ERROR_TAIL_CHARS = 200;

interface CommandOptions {
  readonly signal: AbortSignal;
  readonly env: Environment;
  readonly timeoutMs?: number;
}

/**
 * Returns the standard output of `/bin/sh -c command`. Rejects if the exit code is not 0, or if the command was killed
 * because of a timeout, too much output or an abort.
 */
export async function runSource(command: string, options: CommandOptions): Promise<string> {
  const { timeoutMs = COMMAND_TIMEOUT_MS } = options;
  const argv = ['/bin/sh', '-c', command];
  const end = await runProgram({
    ...options,
    argv,
    timeoutMs,
    keepBytes: MAX_SOURCE_BYTES,
    needsAll: true,
    realPipes: true,
  });
  const failure = failureOf(command, end, timeoutMs);
  if (failure !== undefined) throw new CodedError('ERR_JOIN_SOURCE', failure);
  return end.stdout;
}

function failureOf(
  command: string,
  { exit, why, stderr }: ProgramEnd,
  timeoutMs: number,
): string | undefined {
  if (why === 'timeout') return `the command took longer than ${timeoutMs / 1_000}s and was killed`;
  if (why === 'too-much') return `the command wrote more than ${MAX_SOURCE_BYTES} bytes and was killed`;
  if (why === 'stopped') return 'the agent is stopping';
  if (exit.type === 'error') return exit.message;
  if (exit.type === 'code' && exit.code === 0) return undefined;
  const how = exit.type === 'signal' ? `signal ${exit.signal}` : `exit code ${exit.code}`;
  const hint = exit.type === 'code' ? diagnoseCommand(command, exit.code) : undefined;
  const details = [stderr.trim().slice(-ERROR_TAIL_CHARS), hint ?? '']
    .filter((text) => text !== '')
    .join('; ');
  return `the command ended with ${how}${details && `: ${details}`}`;
}
