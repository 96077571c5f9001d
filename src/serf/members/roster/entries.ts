// The entries of a roster, and how those of two nodes compare (docs/protocol/departures.md).

import { ipText } from '../../../base/address.ts';
import type { Millis } from '../../../base/machine.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { MemberFacts } from '../../../swim/delegate.ts';
import { MAX_TAGS_BYTES } from '../../config.ts';
import type { SharedAbsence } from '../../messages.ts';
import { MAX_NAME_CHARS } from '../leave-kinds.ts';
import { decodeTags } from '../tags.ts';

/** Times travel as ages, so the network's delay shifts them. */
const TOLERANCE_MS: Millis = 1_000;
const MAX_VSN_BYTES = 64;
const MAX_AGE_MS: Millis = 10 * 365 * 86_400_000;

export interface Absence {
  readonly facts: MemberFacts;
  readonly since: Millis;
  /** Set if the entry comes from a saved roster and is unconfirmed: the member may have been removed after this time. */
  readonly validAt?: Millis | undefined;
}

export const ageOf = (now: Millis, time: Millis): number => Math.max(1, Math.round(now - time));
export const timeOf = (now: Millis, age: number | bigint): Millis => now - Math.min(Number(age), MAX_AGE_MS);

/** Returns undefined for an invalid entry. The result does not refer to the bytes of the message. */
export function readAbsence(now: Millis, shared: SharedAbsence): Absence | undefined {
  const { node: name, addr, port, meta, vsn, absentMs, unconfirmedMs } = shared;
  const ip = ipText(addr);
  const isOversized =
    name.length > MAX_NAME_CHARS || meta.length > MAX_TAGS_BYTES || vsn.length > MAX_VSN_BYTES;
  if (name === '' || ip === undefined || isOversized || isEphemeral({ tags: decodeTags(meta) }))
    return undefined;
  const copies = { addr: Uint8Array.from(addr), meta: Uint8Array.from(meta), vsn: Uint8Array.from(vsn) };
  return {
    facts: { name, port, address: { ip, port }, ...copies },
    since: timeOf(now, absentMs),
    validAt: unconfirmedMs > 0 ? timeOf(now, unconfirmedMs) : undefined,
  };
}

/** True if the entry is unconfirmed, and a roster that is complete since that time would list the member unless it is gone. */
export function isCovered({ validAt }: Pick<Absence, 'validAt'>, completeSince: Millis | undefined): boolean {
  return validAt !== undefined && completeSince !== undefined && completeSince <= validAt + TOLERANCE_MS;
}

/** Combines two entries for one member. Returns `own` itself if the other entry adds nothing. */
export function combine(own: Absence, other: Absence): Absence {
  if (own.validAt === undefined) return own;
  if (other.validAt === undefined) return other;
  const [older, newer] = other.validAt > own.validAt ? [own, other] : [other, own];
  const mayHaveReturned = older.since < Math.max(own.validAt, other.validAt);
  const since = mayHaveReturned ? newer.since : Math.min(own.since, other.since);
  return Math.abs(since - own.since) > TOLERANCE_MS ? { ...newer, since } : own;
}
