import { type JobPlan, retryRound } from '../../../api/jobs.ts';
import { type CommandContext, defineCommand, failure } from '../../command.ts';
import { type FlagValues, outputFormat } from '../../flags.ts';
import { withLink } from './agent-link.ts';
import { runIdOf } from './arguments.ts';
import { DETACH_FLAG, detachSignal, follow, launch, REPORT_FLAGS, readStatus } from './follow.ts';
import { ROLLOUT_FLAGS, readRollout } from './rollout.ts';
import { SIGNING_FLAGS, signAgain, validityOf } from './signature.ts';

export const command = defineCommand({
  command: 'job resume <id>',
  offers: ['runs'],
  examples: [
    ['20261226-060102-k3x9qa', 'Run the job on the targets where it has not run yet'],
    ['-retry-failed 20261226-060102-k3x9qa', 'Also run the job again on the failed targets'],
    ['-max-failures=1 20261226-060102-k3x9qa', 'Continue despite one failure'],
  ],
  describe: [
    'Continues a run with the same targets, arguments and input. This agent becomes the coordinator, so the command also works if the previous coordinator has failed. The job runs on each target that has not started the job yet, including targets that were unreachable and targets that refused the job. A target that has already run the job does not run the job again, unless you give -retry-failed.',
    "If you omit a rollout option, the run keeps its current value for that option. A signed run is signed again if its signature has expired, or if you give -retry-failed, -key or -expires. The output and the exit codes are the same as for 'reeve job run'.",
  ].join('\n\n'),
  flagsAnywhere: true,
  builder: {
    'retry-failed': {
      type: 'boolean',
      describe: 'Run the job again on the targets that failed, timed out or have an unknown result.',
    },
    overwrite: {
      type: 'boolean',
      describe:
        'Also run the job on targets that have executed a later run of the same job. Without this option, such targets refuse a run that uses -batch or drains.',
    },
    force: {
      type: 'boolean',
      describe:
        'Resume even if too few members are reachable to establish which targets are active. The number of active targets may then exceed -batch.',
    },
    detach: DETACH_FLAG,
    ...ROLLOUT_FLAGS,
    ...SIGNING_FLAGS,
    approve: {
      type: 'string',
      group: 'Signed jobs:',
      value: 'code',
      describe:
        'The approval code. Signing a run requires this code if your key has not signed the run before. Without this option, the command shows the request and its approval code, and does not resume the run.',
    },
    ...REPORT_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const id = runIdOf(args, context.program);
    const rolloutFor = readRollout(flags);
    // Reject invalid flag values before changing the run.
    outputFormat(flags);
    validityOf(flags);
    return withLink(context, flags, async (link) => {
      const status = await readStatus(link, id);
      // A run that has succeeded has nothing left to do, and needs no new signature.
      if (status.state === 'succeeded') return follow(link, status, flags, context, detachSignal(context));
      const { plan: stored, targets } = status;
      // Without this check, a compromised member could substitute another run that the same operator has signed.
      if (stored.request.id !== id)
        throw failure(`The stored request does not belong to run ${id}. The run was not resumed.`);
      const round = flags['retry-failed'] ? retryRound(stored, targets) : stored.request.round;
      const plan = await renewed(stored, round, flags, context);
      const rollout = rolloutFor(stored.rollout, targets.length);
      const body = {
        plan: JSON.stringify({ ...plan, rollout }),
        force: flags.force,
        ...(flags.overwrite && { overwrite: true }),
      };
      const prefix = 'Error resuming the run';
      return launch(link, { id, prefix, send: (client) => client.call('job-resume', body) }, flags, context);
    });
  },
});

/** Returns the plan for the resumed run. A signature that is still valid is kept, so that resuming needs no key. */
async function renewed(
  plan: JobPlan,
  round: number,
  flags: FlagValues<typeof SIGNING_FLAGS> & { readonly approve: string },
  context: CommandContext,
): Promise<JobPlan> {
  const next = { ...plan.request, round };
  const isRetry = round > plan.request.round;
  const isOutdated = isRetry || flags.expires !== '' || Date.parse(next.expires) <= Date.now();
  if (flags.key === '' && !(plan.signature !== undefined && isOutdated)) return { ...plan, request: next };
  const request = { ...next, expires: new Date(Date.now() + validityOf(flags)).toISOString() };
  return { ...plan, request, signature: await signAgain(plan, request, flags, context) };
}
