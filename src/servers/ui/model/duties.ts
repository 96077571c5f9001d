import { ownedBy } from '../../../api/duties.ts';
import type { MemberRecord } from '../../../api/health.ts';

/** Returns the names of the duties that a member owns. A member that is not alive keeps its tags, but owns no duty. */
export function dutiesOf({ status, tags, agent }: Pick<MemberRecord, 'status' | 'tags' | 'agent'>): string[] {
  if (status !== 'alive' || agent === '') return [];
  return [...ownedBy({ tags: new Map(Object.entries(tags)), agent }).keys()].sort();
}

const MAX_DUTY_LABELS = 4;

/** Returns the labels for a member's row. If the member owns too many duties, the last label counts the rest. */
export function dutyLabelsOf(duties: readonly string[]): readonly string[] {
  if (duties.length <= MAX_DUTY_LABELS) return duties;
  return [...duties.slice(0, MAX_DUTY_LABELS - 1), `+${duties.length - MAX_DUTY_LABELS + 1}`];
}
