// A coordinator that returns would continue its run, and so undo a rollback. A new run therefore cancels the interrupted
// runs that it overlaps, and their witnesses then reject the old coordinator (docs/protocol/jobs.md).

import { messageOf } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import { within } from '../../../system/platform/clock.ts';
import { isAttempt } from '../core/catch-up/precedence.ts';
import { isGuarded, type Run } from '../core/messages.ts';
import type { CoordinatorHost } from './host.ts';
import type { Located } from './locator.ts';
import { sharedTargets } from './overlap.ts';

/** After this time, the new run starts, and the cancellations continue in the background. */
const MAX_WAIT_MS: Millis = 3_000;

export interface ReplacementParts extends Pick<CoordinatorHost, 'clock' | 'warn'> {
  locate(id: string): Promise<Located>;
  cancel(located: Located, replacedBy: string): Promise<unknown>;
}

/**
 * Resolves with the notes for the new run. Never rejects, because a failed cancellation must not block a rollback.
 *
 * @param candidates the IDs of the job's runs that may be interrupted
 */
export async function replaceInterrupted(
  parts: ReplacementParts,
  run: Run,
  candidates: Promise<readonly string[]>,
): Promise<string[]> {
  const notes: string[] = [];
  const replace = async (id: string): Promise<void> => {
    const located = await parts.locate(id).catch(() => undefined);
    if (located?.saved.state !== 'interrupted' || !overlaps(run, located.saved.run)) return;
    try {
      await parts.cancel(located, run.plan.request.id);
      notes.push(`This run replaces the interrupted run ${id}.`);
    } catch (error) {
      const text = `The interrupted run ${id} may continue when its coordinator returns, because it could not be cancelled (${messageOf(error)}). To end it, run 'reeve job cancel ${id}'.`;
      parts.warn(text);
      notes.push(text);
    }
  };
  const replaced = candidates.catch(() => []).then((ids) => Promise.all(ids.map(replace)));
  await within(parts.clock, MAX_WAIT_MS, replaced);
  return notes.toSorted();
}

/** Attempts to catch up follow the current run by themselves, and two unguarded runs may be active together. */
function overlaps(run: Run, other: Run): boolean {
  return (
    !isAttempt(run.plan) &&
    !isAttempt(other.plan) &&
    (isGuarded(run) || isGuarded(other)) &&
    sharedTargets(run.plan, other.plan.request.targets).length > 0
  );
}
