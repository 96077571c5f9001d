import type { MemberInfo } from './event.ts';

/** The reserved tag of a host that is never expected back after it stops or fails. Its value is `1`. */
export const EPHEMERAL_TAG = 'reeve.ephemeral';

/** The tags that the configuration key `ephemeral` adds. */
export function ephemeralTags(isSet: boolean): ReadonlyMap<string, string> {
  return new Map(isSet ? [[EPHEMERAL_TAG, '1']] : []);
}

export function isEphemeral(member: Pick<MemberInfo, 'tags'>): boolean {
  return member.tags.get(EPHEMERAL_TAG) === '1';
}

/** How long an ephemeral host stays in the member list after it has stopped or failed. */
export const EPHEMERAL_TIMEOUT_MS = 5 * 60_000;

/** True for a member whose absence must cause no problem, alert or refusal. */
export function isAbsentEphemeral(member: Pick<MemberInfo, 'tags' | 'status'>): boolean {
  return member.status !== 'alive' && isEphemeral(member);
}

/**
 * False if this node may be on the small side of a partition, where absent ephemeral hosts are probably still running.
 * Members that announced their leave are not a sign of a partition, so they do not count.
 *
 * @param members all members, including this node
 * @param unlisted the number of further members that are missing and not ephemeral
 */
export function mayRemoveEphemeral(
  members: readonly Pick<MemberInfo, 'tags' | 'status'>[],
  unlisted = 0,
): boolean {
  const alive = members.filter(({ status }) => status === 'alive');
  const missing = members.filter((member) => member.status === 'failed' && !isEphemeral(member));
  return (
    alive.length > 1 && alive.filter((member) => !isEphemeral(member)).length >= missing.length + unlisted
  );
}
