import type { MemberInfo } from '../events/event.ts';

/** What members say of their own fitness, by ordinary tags. Any node can have these, also one of Serf's. */

/** Holds a `Verdict`. Only `failing` takes a member out of service. */
export const HEALTH_TAG = 'health';

/** Holds the reason of a maintenance, and is there only while that lasts. */
export const MAINT_TAG = 'maint';

/** What the checks of a member come to, the best first. */
export const VERDICTS = ['passing', 'warning', 'failing'] as const;
export type Verdict = (typeof VERDICTS)[number];

/** Why nothing should be sent to a member: it is not alive, its operator took it out, or its checks fail. */
export type OutOfService = 'gone' | 'maintenance' | 'failing';

/** Undefined for a member in service, which each one is that is alive and says nothing else. */
export function outOfService({
  status,
  tags,
}: Pick<MemberInfo, 'status' | 'tags'>): OutOfService | undefined {
  if (status !== 'alive') return 'gone';
  if ((tags.get(MAINT_TAG) ?? '') !== '') return 'maintenance';
  return tags.get(HEALTH_TAG) === 'failing' ? 'failing' : undefined;
}
