import { isResult } from '../../../api/jobs.ts';
import { defineCommand, EXIT } from '../../command.ts';
import { outputFormat } from '../../flags.ts';
import { palette, printable } from '../../style.ts';
import { withLink } from './agent-link.ts';
import { runIdOf } from './arguments.ts';
import { REPORT_FLAGS } from './follow.ts';
import { jobCommand, nextSteps } from './next-steps.ts';
import { printJson } from './report.ts';
import { coverageLines, groupLines, verdictText } from './text.ts';

export const command = defineCommand({
  command: 'job cancel <id>',
  offers: ['runs'],
  examples: [
    ['20261226-060102-k3x9qa', 'Do not start the job on any more targets, but let running jobs finish'],
    ['-kill 20261226-060102-k3x9qa', 'Also terminate the running jobs'],
  ],
  describe:
    "Cancels a run. The job is not started on any more targets, and targets that are still draining return to service. If the job is already running on a target, the job is allowed to finish, unless you give -kill. The command works on any member, and 'reeve job resume' can continue the run later.",
  flagsAnywhere: true,
  builder: {
    kill: {
      type: 'boolean',
      describe:
        'Terminate the running jobs. The affected targets count as failed. Any of these targets that were drained stay in maintenance. Also stop waiting for hosts that have not returned from a reboot; their result is unknown.',
    },
    ...REPORT_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const { out, program, screen } = context;
    const id = runIdOf(args, program);
    const format = outputFormat(flags);
    return withLink(context, flags, async (link) => {
      const status = await link.once('Error cancelling the run', (client) =>
        client.call('job-cancel', { id, kill: flags.kill }),
      );
      const paint = palette(screen.colours);
      if (format === 'json') await printJson(link, status, status.targets, context);
      else if (status.state === 'running') {
        const active = status.targets.filter(({ state }) => state !== 'waiting' && !isResult(state));
        out.line(
          `The job of run ${id} will not start on any more targets. The run ends when every active target has a result.`,
        );
        for (const line of groupLines(active, status, paint)) out.line(line);
        out.line(`\nFollow the run:     ${jobCommand(program, flags, 'status', '-follow', id)}`);
        const label = active.every(({ state }) => state === 'rebooting')
          ? 'Stop waiting:      '
          : 'Terminate the jobs:';
        if (!flags.kill) out.line(`${label} ${jobCommand(program, flags, 'cancel', '-kill', id)}`);
      } else {
        const steps = nextSteps(status, program, flags).join('\n');
        out.line(
          [
            verdictText(status, paint),
            ...groupLines(status.targets, status, paint),
            ...coverageLines(status, paint),
          ].join('\n'),
        );
        if (steps !== '') out.line(`\n${steps}`);
      }
      if (format !== 'json') for (const note of status.notes) out.error(printable(note));
      return EXIT.ok;
    });
  },
});
