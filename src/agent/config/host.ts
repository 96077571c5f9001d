import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { CodedError } from '../../base/errors.ts';
import { addressesOf } from '../../runtime/network/interfaces.ts';
import { resolveHost } from '../../runtime/network/resolve.ts';
import { codeOf } from '../../system/errors.ts';
import type { ProgramUser } from '../../system/scripts/spec.ts';
import type { Lookup } from './validate/address.ts';

export interface ConfigHost {
  hostName(): string;
  /**
   * Returns the IP addresses of an interface. The list may be empty. Returns undefined if the interface does not exist.
   */
  interfaceAddresses(name: string): readonly string[] | undefined;
  readonly lookup: Lookup;
  /** Looks up a system user; undefined if the user does not exist. */
  user(name: string): ProgramUser | undefined;
  /** Looks up a group ID; undefined if the group does not exist. */
  group(name: string): number | undefined;
}

export const systemHost: ConfigHost = {
  hostName: hostname,
  interfaceAddresses: (name) => {
    const found = addressesOf(name);
    if (found !== undefined) return found;
    // Node.js does not list interfaces that have no address, so check sysfs.
    return /^[^/]+$/.test(name) && existsSync(`/sys/class/net/${name}`) ? [] : undefined;
  },
  user: findUser,
  group: findGroup,
  lookup: (host) => resolveHost(host, { signal: new AbortController().signal }),
};

/** The timeout for looking up a user or group. The lookup may query a directory server over the network. */
const LOOKUP_TIMEOUT_MS = 5_000;

function findUser(name: string): ProgramUser | undefined {
  const [found, , uid, gid, , home] = entryOf('passwd', name);
  if (found === undefined || !/^\d+$/.test(uid ?? '') || !/^\d+$/.test(gid ?? '')) return undefined;
  return { name: found, uid: Number(uid), gid: Number(gid), home: home ?? '/' };
}

function findGroup(name: string): number | undefined {
  const gid = entryOf('group', name)[2] ?? '';
  return /^\d+$/.test(gid) ? Number(gid) : undefined;
}

/**
 * Looks up a user or group with `getent`, which also finds entries from a directory service. If `getent` is not
 * available, reads /etc/passwd or /etc/group.
 */
function entryOf(database: 'passwd' | 'group', name: string): readonly string[] {
  if (!/^[^:\0-]/.test(name) || /[:\n\0]/.test(name)) return [];
  try {
    const found = execFileSync('getent', [database, name], {
      encoding: 'utf8',
      timeout: LOOKUP_TIMEOUT_MS,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return found.trimEnd().split(':');
  } catch (error) {
    if (codeOf(error) === 'ETIMEDOUT')
      throw new CodedError(
        'ERR_USER_LOOKUP',
        `the lookup of the ${database === 'group' ? 'group' : 'user'} '${name}' timed out after ${LOOKUP_TIMEOUT_MS / 1_000}s; check the directory service, such as LDAP, and try again`,
      );
    if (codeOf(error) !== 'ENOENT') return [];
    const lines = readFileSync(`/etc/${database}`, 'utf8').split('\n');
    return lines.find((line) => line.startsWith(`${name}:`))?.split(':') ?? [];
  }
}
