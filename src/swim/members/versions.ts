import { equalBytes } from '../../base/bytes.ts';
import { PROGRAM } from '../../base/release.ts';
import { SWIM_DEFAULTS, type SwimConfig } from '../config.ts';

/**
 * Version bytes: protocol min, max, current, then the same of the delegate (memberlist.md 3.7). Ours are followed by three
 * more, the release of the agent. Serf's agents pass these on with what they gossip, and lose them in their push/pulls.
 */

/** Bytes of a complete version field; a shorter one counts as absent. */
export const VERSION_BYTES = 6;
/** Bytes of ours. */
const RELEASE_BYTES = 3;

/** Oldest and newest memberlist protocol this code understands. */
const MIN_PROTOCOL = 1;
const MAX_PROTOCOL = 5;

/**
 * The protocol our agents say they speak. Any from 1 to 5 would do, since nobody acts on it, and all of Serf's say 2. This one
 * is understood by every memberlist there ever was, so nobody is refused for it.
 */
const OUR_PROTOCOL = 1;

/** Features a peer has from this protocol maximum on. */
export const FEATURE = { tcpPing: 3, nack: 4, crc: 5 } as const;

/** Our own version bytes. */
export function ownVersions({ release, protocolVersion, delegateVersion }: SwimConfig): Uint8Array {
  const current = release === undefined ? protocolVersion : OUR_PROTOCOL;
  return Uint8Array.of(MIN_PROTOCOL, MAX_PROTOCOL, current, ...delegateVersion, ...(release ?? []));
}

/** What is kept of a peer's version bytes. */
export function knownVersions(vsn: Uint8Array): Uint8Array {
  const full = VERSION_BYTES + RELEASE_BYTES;
  const length = vsn.length < full ? VERSION_BYTES : full;
  return vsn.length > length ? vsn.slice(0, length) : vsn;
}

/** The highest protocol a member understands; 0 when it never said. */
export function protocolMax(vsn: Uint8Array): number {
  return vsn.length >= VERSION_BYTES ? (vsn[1] as number) : 0;
}

/**
 * True for an agent like this one, false for Serf's and for our first release. Known of every member from the moment it
 * is known itself, whoever told of it.
 */
export function isReeve(vsn: Uint8Array): boolean {
  return vsn.length >= VERSION_BYTES && vsn[2] === OUR_PROTOCOL;
}

/** The protocol a member speaks, for people and clients: the number our agents give is a mark, and they speak as Serf's do. */
export function protocolInUse(vsn: Uint8Array): number {
  return isReeve(vsn) ? SWIM_DEFAULTS.protocolVersion : (vsn[2] ?? 0);
}

/** What an agent of ours is, such as `reeve 0.2.0`; without the release where only Serf's agents told of it so far. */
export function agentText(vsn: Uint8Array): string | undefined {
  if (!isReeve(vsn)) return undefined;
  const [major, minor, patch] = [vsn[VERSION_BYTES], vsn[VERSION_BYTES + 1], vsn[VERSION_BYTES + 2]];
  return patch === undefined ? PROGRAM : `${PROGRAM} ${major}.${minor}.${patch}`;
}

/** True when `claimed` says nothing else than `vsn`; a claim that came by way of Serf may lack the release. */
export function isSameVersion(claimed: Uint8Array, vsn: Uint8Array): boolean {
  return equalBytes(claimed, claimed.length === VERSION_BYTES ? vsn.subarray(0, VERSION_BYTES) : vsn);
}

/** True for versions no node can have: a zero bound, or a minimum above the maximum (3.2 row 2). */
export function isInvalidVersion(vsn: Uint8Array): boolean {
  if (vsn.length < 3) return false;
  const [min = 0, max = 0] = vsn;
  return min === 0 || max === 0 || min > max;
}
