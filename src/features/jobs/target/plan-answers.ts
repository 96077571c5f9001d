import type { CheckState } from '../../../feature-api/drain.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import type { JobSpec } from '../config.ts';
import { PLAN_MESSAGES, type PlanReply } from '../core/plan-messages.ts';
import { hasUndeclaredReboot, rebootsAtOnce } from '../reboot-command.ts';
import { type GossipKeyConfig, lacksSigners } from '../signing/unsigned.ts';

/** Answers the questions of a coordinator that plans a run. */
export function servePlanRequests(
  { topics, config }: FeatureHost<GossipKeyConfig & { readonly jobs: readonly JobSpec[] }>,
  checks: { checkStates(): readonly CheckState[] },
): void {
  const requests = topics.requests(PLAN_MESSAGES, 'ERR_JOB_MESSAGE');
  const started = config();
  const specOf = (job: string): JobSpec | undefined => config().jobs.find(({ name }) => name === job);
  requests.serve('drain-unlisted', (_from, { job }) =>
    unlistedReply(checks.checkStates(), specOf(job)?.checks),
  );
  requests.serve('drain-inspect', (_from, { job }) =>
    inspectReply(checks.checkStates(), specOf(job), started),
  );
}

/** @param listed the checks that the job lists */
export function unlistedReply(
  checks: readonly CheckState[],
  listed: readonly string[] | undefined,
): PlanReply<'drain-unlisted'> {
  const omitted = checks.filter(({ name }) => listed?.includes(name) === false);
  return { services: [...new Set(omitted.flatMap(({ services }) => services))] };
}

function inspectReply(
  checks: readonly CheckState[],
  job: JobSpec | undefined,
  started: GossipKeyConfig,
): PlanReply<'drain-inspect'> {
  return {
    lacksChecks: job !== undefined && (job.drain || job.reboot) && (job.checks ?? checks).length === 0,
    hasUndeclaredReboot: job !== undefined && hasUndeclaredReboot(job),
    rebootsAtOnce: job !== undefined && rebootsAtOnce(job),
    lacksSigners: job !== undefined && lacksSigners(job, started),
    ...(job?.selector && { selector: job.selector }),
  };
}
