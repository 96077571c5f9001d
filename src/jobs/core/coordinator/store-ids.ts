import type { JobPlan } from '../../../api/jobs.ts';
import { listed } from '../../../base/format.ts';
import type { MemberState, Run } from '../messages.ts';
import type { ClusterParts } from './parts.ts';

/**
 * Each target announces a random ID of its store of runs. A run records these IDs when it begins. If a target has no
 * record of a run, the ID shows whether the target never received the run, or may have lost the record.
 */

type Cluster = Pick<ClusterParts, 'member'>;

export const storeIdsOf = ({ request }: JobPlan, cluster: Cluster): string[] =>
  request.targets.map((name) => cluster.member(name)?.storeId ?? '');

/** Returns whether a target still has the store with which the run began, or undefined if either ID is unknown. */
export function hasSameStore(run: Run, node: string, { storeId }: MemberState): boolean | undefined {
  const original = run.storeIds?.[run.plan.request.targets.indexOf(node)];
  return original && storeId ? original === storeId : undefined;
}

/** Returns a warning if some targets declare the job but announce no store ID, which identifies an older release. */
export function olderTargetNotes({ request }: JobPlan, cluster: Cluster): string[] {
  const older = request.targets.filter((name) => {
    const member = cluster.member(name);
    return member?.job !== undefined && member.storeId === undefined;
  });
  if (older.length === 0) return [];
  return [
    `Warning: An older release of reeve runs on ${listed(older)}. These protections are missing there: runs can overlap, and an earlier run can overwrite a later run; the job does not get its own systemd unit, so it does not survive a crash of the agent; and a drain does not wait for duties to be handed over. Upgrade reeve on those hosts.`,
  ];
}
