import type { MemberInfo } from './event.ts';

/** The reserved tag of a host that is never expected back after it stops or fails. Its value is `1`. */
export const EPHEMERAL_TAG = 'reeve.ephemeral';

export function isEphemeral(member: Pick<MemberInfo, 'tags'>): boolean {
  return member.tags.get(EPHEMERAL_TAG) === '1';
}
