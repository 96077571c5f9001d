import { isIP, SocketAddress } from 'node:net';
import type { MemberInfo } from '../../../events/event.ts';
import type { Steps } from '../../../system/time-slices.ts';
import { fieldOf } from '../template/grammar.ts';
import type { SplitFile } from './block.ts';

/** Reads the lines outside a block that have the format of hosts(5) and name a member. */

const MAX_ADDRESSES_PER_NAME = 16;

/** A member whose name is defined outside the block. */
export interface OutsideHost {
  readonly name: string;
  /** The member's address in the cluster. */
  readonly address: string;
  /** The addresses that the lines outside the block give the name. */
  readonly listed: string[];
}

export function* outsideHosts(
  { before, after }: SplitFile,
  members: readonly MemberInfo[],
  domain = '',
): Steps<readonly OutsideHost[]> {
  if (members.length === 0) return [];
  const hosts = new Map<string, OutsideHost>();
  for (const member of members) {
    const address = canonical(fieldOf(member, 'addr') ?? '');
    hosts.set(shortName(member.name, domain), { name: member.name, address, listed: [] });
  }
  for (const [, address = '', names = ''] of (before + after).matchAll(
    /^[ \t]*([\da-f.:]+)[ \t]([^#\n]*)/gim,
  )) {
    // A blocklist can have a million lines.
    yield;
    for (const name of names.trim().split(/\s+/)) {
      const listed = hosts.get(shortName(name, domain))?.listed;
      if (listed !== undefined && listed.length < MAX_ADDRESSES_PER_NAME && isIP(address) !== 0)
        listed.push(canonical(address));
    }
  }
  return [...hosts.values()].filter(({ listed }) => listed.length > 0);
}

/** Returns the name in lowercase and without the domain. */
export function shortName(name: string, domain: string): string {
  const lower = name.toLowerCase();
  return domain !== '' && lower.endsWith(`.${domain.toLowerCase()}`)
    ? lower.slice(0, -domain.length - 1)
    : lower;
}

function canonical(address: string): string {
  return isIP(address) === 6 ? new SocketAddress({ address, family: 'ipv6' }).address : address;
}
