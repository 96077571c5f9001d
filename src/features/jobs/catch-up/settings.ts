import { currentRun, savedRuns, settingOf } from '../../../api/current-run.ts';
import type { JobPlan, RunStatus } from '../../../api/jobs.ts';
import type { OperationHandlers } from '../../../api/operations.ts';
import type { SettingsSource } from '../../../api/settings.ts';
import { messageOf } from '../../../base/errors.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { promotionOf, successorOf } from '../core/catch-up/current-run.ts';
import { jobFinder } from '../core/tag.ts';

/** How long the result of a run waits for the other members to confirm the setting. */
const MAX_CONFIRMATION_MS = 2_000;

export type WritableSettings = SettingsSource & {
  readonly operations: Pick<OperationHandlers, 'setting-set' | 'setting-delete'>;
};

/** Saves a run in the cluster settings as the current run. Resolves to the reason for a failure. */
export async function saveCurrentRun(settings: WritableSettings, plan: JobPlan): Promise<string | undefined> {
  const { operations, values } = settings;
  const successor = successorOf(plan, currentRun(values, plan.request.job));
  if (successor !== undefined) return `the later run ${successor} has become the current run`;
  const promotion = promotionOf(values, plan);
  if (promotion === undefined) return undefined;
  const { key, value, obsoleteKeys } = promotion;
  const common = { by: plan.by, timeoutMs: MAX_CONFIRMATION_MS };
  try {
    await operations['setting-set']({ ...common, key, value });
  } catch (error) {
    return `the run cannot be saved in the cluster settings: ${messageOf(error)}`;
  }
  // A key that stays is harmless, and the next run deletes it.
  void Promise.allSettled(
    obsoleteKeys.map(async (old) => operations['setting-delete']({ ...common, key: old })),
  );
  return undefined;
}

/**
 * Deletes the current run of a job that no longer has `catch_up` anywhere, once another run has succeeded on all of its
 * hosts. Otherwise, they would return to the old release when the key is added again.
 * @param members includes the absent members
 */
export function forgetCurrentRun(
  { operations, values }: WritableSettings,
  { state, job, plan, by }: Pick<RunStatus, 'state' | 'job' | 'plan' | 'by'>,
  members: () => readonly Pick<MemberInfo, 'name' | 'tags'>[],
): void {
  const stale = state === 'succeeded' && plan.catchUp === undefined ? savedRuns(values, job) : [];
  if (stale.length === 0) return;
  const findJob = jobFinder(job);
  const targets = new Set(plan.request.targets);
  const isCovered = ({ name, tags }: Pick<MemberInfo, 'name' | 'tags'>): boolean => {
    const flags = findJob(tags);
    return flags === undefined || (!flags.catchUp && targets.has(name));
  };
  if (!members().every(isCovered)) return;
  // The next run deletes a key that stays.
  void Promise.allSettled(
    stale.map(async ({ id }) =>
      operations['setting-delete']({ key: settingOf(job, id), by, timeoutMs: MAX_CONFIRMATION_MS }),
    ),
  );
}
