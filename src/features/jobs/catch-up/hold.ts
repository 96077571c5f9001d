// The hold is the maintenance that keeps a host out of service until it has completed the current runs.

import { messageOf } from '../../../base/errors.ts';
import type { JobMaintenance } from '../../../feature-api/drain.ts';
import { oneLine } from '../../../system/log/log-rate-limit.ts';
import { declaredJobs, type JobsHost } from '../target/announcement.ts';

export const HOLD_REASON = 'catching up';

/** Returns the names of the jobs that this host declares with `catch_up`. */
export function followedJobs(host: JobsHost): string[] {
  return declaredJobs(host).flatMap(({ name, catchUp }) => (catchUp ? [name] : []));
}

/**
 * Starts the hold of a boot. Call this function before the node starts. The hold replaces the maintenance of a shutdown, so the
 * result lists the checks for which that would have waited.
 */
export function holdForCatchUp(host: JobsHost, maintenance: JobMaintenance): readonly string[] {
  if (host.stores.isRestarted || maintenance.isKeptByJob || followedJobs(host).length === 0) return [];
  const { shutdownChecks = [] } = maintenance;
  beginHold(host, maintenance);
  return shutdownChecks;
}

export function beginHold(host: JobsHost, maintenance: JobMaintenance): void {
  try {
    void maintenance.beginForJob(HOLD_REASON);
  } catch (error) {
    host.log.write('WARN', 'agent', oneLine(`This host may serve an old release: ${messageOf(error)}`));
  }
}
