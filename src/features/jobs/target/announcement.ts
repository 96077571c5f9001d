// Keeps the tag that lists the jobs which this member declares.

import { JOBS_TAG } from '../../../api/jobs.ts';
import { messageOf } from '../../../base/errors.ts';
import type { StartupHost } from '../../../feature-api/feature-host.ts';
import { oneLine } from '../../../system/log/log-rate-limit.ts';
import { activeJobs, type JobSpec, tagsOfJobs } from '../config.ts';
import { jobFinder, withoutStoreId, withStoreId } from '../core/tag.ts';
import { TargetRunStore } from './store.ts';

export const TAG_OWNER = "by this node's jobs: see 'reeve job list'";

export type JobsHost = StartupHost<{ readonly jobs: readonly JobSpec[] }>;

/** Returns the configured jobs whose `tags` match this host. */
export function declaredJobs({ config, tags }: JobsHost): JobSpec[] {
  return activeJobs(config().jobs, tags.given);
}

/** Sets the tag. Call this function before the node starts, and after a reload. */
export function announceJobs(host: JobsHost): void {
  const { tags, stores, random } = host;
  const withoutId = tagsOfJobs(declaredJobs(host));
  const tag = withoutId.get(JOBS_TAG);
  const storeId = tag && new TargetRunStore(stores.files).ensureId(random);
  // If the other tags leave no room for the ID, coordinators cannot tell that this member has lost its runs.
  const preferred = tag && storeId ? new Map([[JOBS_TAG, withStoreId(tag, storeId)]]) : withoutId;
  tags.keep(TAG_OWNER, withoutId, { isUrgent: true, preferred });
}

/** Sets the tag again if the host's own tags have changed which jobs it declares. */
export function followOwnTags(host: JobsHost): void {
  if (host.config().jobs.every(({ tags }) => tags.size === 0)) return;
  const wanted = tagsOfJobs(declaredJobs(host)).get(JOBS_TAG) ?? '';
  if (wanted === withoutStoreId(host.tags.current.get(JOBS_TAG) ?? '')) return;
  try {
    announceJobs(host);
  } catch (error) {
    host.log.write('WARN', 'agent', oneLine(`Runs omit this host's new jobs: ${messageOf(error)}`));
  }
}

/** Returns the test whether a member declares the job. */
export function jobTest(job: string): (tags: ReadonlyMap<string, string>) => boolean {
  const findJob = jobFinder(job);
  return (tags) => findJob(tags) !== undefined;
}
