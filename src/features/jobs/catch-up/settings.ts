import type { RunStatus } from '../../../api/jobs.ts';
import type { OperationHandlers } from '../../../api/operations.ts';
import type { SettingsSource } from '../../../api/settings.ts';
import { messageOf } from '../../../base/errors.ts';
import { type Promotion, promotionOf } from '../core/catch-up/current-run.ts';

/** How long the result of a run waits for the other members to confirm the setting. */
const MAX_CONFIRMATION_MS = 2_000;
/** A client reads the result soon after the end of its run, so only the latest saves are remembered. */
const MAX_REMEMBERED_SAVES = 16;

export type WritableSettings = SettingsSource & {
  readonly operations: Pick<OperationHandlers, 'setting-set' | 'setting-delete'>;
};

/** Saves the runs of this coordinator that become the current run in the cluster settings. */
export class CurrentRunWriter {
  readonly #settings: WritableSettings;
  readonly #warn: (text: string) => void;
  /** By run ID. A save resolves to the reason for its failure. */
  readonly #saves = new Map<string, Promise<string | undefined>>();

  constructor(settings: WritableSettings, warn: (text: string) => void) {
    this.#settings = settings;
    this.#warn = warn;
  }

  /** Resolves when the run has been saved, has failed to be saved, or need not be saved. */
  async runEnded(status: RunStatus): Promise<void> {
    this.#saves.delete(status.id);
    const promotion = promotionOf(this.#settings.values, status);
    if (promotion === undefined) return;
    this.#saves.set(status.id, this.#save(status, promotion));
    for (const id of [...this.#saves.keys()].slice(0, -MAX_REMEMBERED_SAVES)) this.#saves.delete(id);
    await this.#saves.get(status.id);
  }

  /** Waits for the save of a run that has ended. If absent hosts would not learn of the run, the result is a failure. */
  async confirmed(status: RunStatus): Promise<RunStatus> {
    const reason = await this.#saves.get(status.id);
    return reason === undefined ? status : { ...status, state: 'failed', reason, isUnsaved: true };
  }

  async #save({ id, by }: RunStatus, { key, value, obsoleteKeys }: Promotion): Promise<string | undefined> {
    const { operations } = this.#settings;
    const common = { by, timeoutMs: MAX_CONFIRMATION_MS };
    try {
      await operations['setting-set']({ ...common, key, value });
    } catch (error) {
      const reason = `the run cannot be saved in the cluster settings: ${messageOf(error)}`;
      this.#warn(`Absent hosts will not repeat run ${id}, because ${reason}`);
      return reason;
    }
    // A key that stays is harmless, and the next run deletes it.
    void Promise.allSettled(
      obsoleteKeys.map(async (old) => operations['setting-delete']({ ...common, key: old })),
    );
    return undefined;
  }
}
