// Recognizes a run that repairs its targets. Such a run does not wait for its canary, but it still gets the verdict.

import type { CurrentRun } from '../../../../api/current-run.ts';
import type { JobPlan, JobRequest } from '../../../../api/jobs.ts';
import { bytesOfText } from '../../../../base/bytes.ts';
import { sha256Hex } from '../../../../wire/digest.ts';
import { hasSameArguments, previousAfter } from '../catch-up/current-run.ts';
import type { JobReply } from '../messages.ts';
import { verdictOf } from './verdict.ts';

/** What the targets' answers say about a run that is about to begin. */
export interface Assessment {
  /** True if the run returns to the current or the previous release. A withdrawn release is neither. */
  readonly isRollback: boolean;
  readonly isOutage: boolean;
  /** True if the current release fails its checks. */
  readonly replacesFailing: boolean;
}

/** Identifies what a run installs. */
export const releaseDigestOf = ({ args, inputDigest }: JobRequest): string =>
  sha256Hex(bytesOfText(JSON.stringify([args, inputDigest])));

/**
 * Returns the current and the previous release of a job without `catch_up`, which has no setting that names them.
 * @param succeeded the releases of the successful runs that a host has executed, oldest first
 */
export function workingReleases(succeeded: readonly string[]): string[] {
  let current: Pick<CurrentRun, 'args' | 'previous'> | undefined;
  for (const release of succeeded) {
    const previous = previousAfter(current, [release], false);
    current = { args: [release], ...(previous && { previous }) };
  }
  return [...(current?.args ?? []), ...(current?.previous ?? [])];
}

export function assessRun(
  { request, catchUp }: JobPlan,
  current: CurrentRun | undefined,
  replies: ReadonlyMap<string, JobReply<'job-checks'>>,
): Assessment {
  const hosts = [...replies.keys()].map((name) => ({
    name,
    isAlive: true,
    isDeclared: true,
    isInMaintenance: false,
  }));
  const { isReleaseFailing } = verdictOf(
    hosts,
    (name) => replies.get(name)?.host ?? 'unreported',
    current && { ...current, acceptsSame: true },
  );
  const answers = [...replies.values()];
  const changed = answers.filter(({ hasOtherRelease }) => hasOtherRelease);
  const isCurrent = hasSameArguments(request, current) && !isReleaseFailing && changed.length > 0;
  const isPrevious = current?.previous !== undefined && hasSameArguments(request, { args: current.previous });
  const failing = answers.filter(({ host }) => host?.checks.result === 'failing' && host.checks.isConfirmed);
  return {
    isRollback: catchUp ? isCurrent || isPrevious : changed.some(({ hasWorked }) => hasWorked),
    // A sole target is watched even if it fails, because no other host waits for it.
    isOutage: failing.length > Math.max(1, answers.length / 2),
    replacesFailing: current !== undefined && isReleaseFailing,
  };
}

/** Returns the note for a run that is a repair. */
export function repairNote({ isRollback, isOutage }: Assessment): string | undefined {
  if (isRollback) return 'The canary is not watched, because the run returns to an earlier release.';
  return isOutage ? 'The canary is not watched, because most targets already fail their checks.' : undefined;
}
