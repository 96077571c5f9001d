import type { JobCandidate, KeyProbe, Selector } from '../../../api/jobs.ts';
import { CodedError } from '../../../base/errors.ts';
import { listed } from '../../../base/format.ts';
import { askBriefly, askEach, type Send } from '../../../system/platform/ask.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import type { PLAN_MESSAGES, PlanReply } from '../core/plan-messages.ts';
import { UNDECLARED_REBOOT } from '../reboot-command.ts';
import { UNSIGNED_JOB_REFUSAL } from '../signing/unsigned.ts';

const MAX_PROBLEM_CHARS = 500;

export interface PlanParts {
  readonly clock: Clock;
  readonly send: Send<typeof PLAN_MESSAGES>;
}

interface InspectedTargets {
  /** The given targets. One that would refuse the job has an `obstacle`. */
  readonly targets: readonly JobCandidate[];
  readonly warnings: readonly string[];
  /** The job's `tags` on each target that has them. */
  readonly selectors: readonly Selector[];
}

/** Asks the targets how they have configured the job. Throws `ERR_JOB_TARGETS` if they could all be rebooting at once. */
export async function inspectTargets(
  parts: PlanParts,
  job: string,
  targets: readonly JobCandidate[],
  probe?: KeyProbe,
): Promise<InspectedTargets> {
  const names = targets.flatMap(({ node, obstacle }) => (obstacle === undefined ? [node] : []));
  const replies = await askBriefly(parts, names, 'drain-inspect', { job, ...(probe && { probe }) });
  const unchecked = names.filter((name) => replies.get(name)?.lacksChecks).sort();
  const rebooting = names.filter((name) => replies.get(name)?.hasUndeclaredReboot).sort();
  const immediate = rebooting.filter((name) => replies.get(name)?.rebootsAtOnce);
  if (immediate.length > 0 && names.length > 1) {
    const text = `Nothing was started, because on ${listed(immediate)}, ${UNDECLARED_REBOOT}, or select one host with -node`;
    throw new CodedError('ERR_JOB_TARGETS', text);
  }
  const warnings = [
    unchecked.length > 0 &&
      `The job has no check to wait for on ${listed(unchecked)}, so the run continues even if a service there is broken or still starting. Define a health check on each target.`,
    rebooting.length > 0 && `On ${listed(rebooting)}, ${UNDECLARED_REBOOT}.`,
  ].filter((text) => text !== false);
  return {
    targets: targets.map((target) => withRefusal(target, replies.get(target.node))),
    warnings,
    selectors: [...replies.values()].flatMap(({ selector }) => (selector ? [selector] : [])),
  };
}

function withRefusal(target: JobCandidate, reply: PlanReply<'drain-inspect'> | undefined): JobCandidate {
  if (reply?.lacksSigners) return { ...target, obstacle: { state: 'refused', reason: UNSIGNED_JOB_REFUSAL } };
  return reply?.problem ? { ...target, problem: reply.problem.slice(0, MAX_PROBLEM_CHARS) } : target;
}

/** Asks each member which of its services have a check that the job does not list. Omits members that do not answer. */
export async function unlistedServices(
  { send }: PlanParts,
  members: readonly string[],
  job: string,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = new Map<string, readonly string[]>();
  await askEach(send, members, {
    topic: 'drain-unlisted',
    message: { job },
    signal: AbortSignal.any([]),
    onAnswer: (member, answer) => answer.kind === 'reply' && found.set(member, answer.reply.services),
  });
  return found;
}
