// Members announce their service status with these tags. The tags are ordinary tags, so any node, including a Serf
// agent, can set them.

import type { MemberInfo } from '../events/event.ts';

/** The tag whose value is a `Verdict`. Only `failing` takes a member out of service. */
export const HEALTH_TAG = 'health';

/** The tag that is set while the health tag is `failing` because of a check that has never passed. */
export const NEVER_PASSED_TAG = 'reeve.never_passed';

/** The tag that is set only in maintenance mode. The tag's value is the reason for the maintenance. */
export const MAINT_TAG = 'maint';

/** The possible results of a member's checks, best first. */
export const VERDICTS = ['passing', 'warning', 'failing'] as const;
export type Verdict = (typeof VERDICTS)[number];

/** Why a member should receive no traffic: it is not alive, it is in maintenance, or its checks fail. */
export type OutOfService = 'gone' | 'maintenance' | 'failing';

/** Returns why a member is out of service, or undefined if it is in service. */
export function outOfService({
  status,
  tags,
}: Pick<MemberInfo, 'status' | 'tags'>): OutOfService | undefined {
  if (status !== 'alive') return 'gone';
  if ((tags.get(MAINT_TAG) ?? '') !== '') return 'maintenance';
  return tags.get(HEALTH_TAG) === 'failing' ? 'failing' : undefined;
}
