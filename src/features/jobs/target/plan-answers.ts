import type { CheckState } from '../../../feature-api/drain.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import { within } from '../../../system/platform/clock.ts';
import type { JobSpec } from '../config.ts';
import { PLAN_MESSAGES, type PlanReply } from '../core/plan-messages.ts';
import { hasUndeclaredReboot, rebootsAtOnce } from '../reboot-command.ts';
import { type GossipKeyConfig, lacksSigners } from '../signing/unsigned.ts';
import type { Readiness } from './readiness.ts';

/** A hung network share must not cost the rest of the reply. */
const MAX_CHECK_MS = 1_000;

/** Answers the questions of a coordinator that plans a run. */
export function servePlanRequests(
  { topics, config, clock }: FeatureHost<GossipKeyConfig & { readonly jobs: readonly JobSpec[] }>,
  checks: { checkStates(): readonly CheckState[] },
  readiness: Pick<Readiness, 'problemOf'>,
): void {
  const requests = topics.requests(PLAN_MESSAGES, 'ERR_JOB_MESSAGE');
  const started = config();
  const specOf = (job: string): JobSpec | undefined => config().jobs.find(({ name }) => name === job);
  requests.serve('drain-unlisted', (_from, { job }) =>
    unlistedReply(checks.checkStates(), specOf(job)?.checks),
  );
  requests.serve('drain-inspect', async (_from, { job, probe }) => {
    const spec = specOf(job);
    const problem = spec && (await within(clock, MAX_CHECK_MS, readiness.problemOf(spec, probe)));
    return { ...inspectReply(checks.checkStates(), spec, started), ...(problem && { problem }) };
  });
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
