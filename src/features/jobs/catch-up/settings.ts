import { currentRun } from '../../../api/current-run.ts';
import type { JobPlan } from '../../../api/jobs.ts';
import type { OperationHandlers } from '../../../api/operations.ts';
import type { SettingsSource } from '../../../api/settings.ts';
import { messageOf } from '../../../base/errors.ts';
import { promotionOf, successorOf } from '../core/catch-up/current-run.ts';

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
