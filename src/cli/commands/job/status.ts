import type { RunStatus } from '../../../api/jobs.ts';
import { clock } from '../../../system/local-time.ts';
import { defineCommand } from '../../command.ts';
import { outputFormat } from '../../flags.ts';
import { type Palette, palette, printable } from '../../style.ts';
import { withLink } from './agent-link.ts';
import { runIdOf } from './arguments.ts';
import { detachSignal, follow, REPORT_FLAGS, readStatus } from './follow.ts';
import { nextSteps } from './next-steps.ts';
import { exitCodeOf, printJson } from './report.ts';
import { coverageLines, planText, targetTable, verdictText } from './text.ts';

export const command = defineCommand({
  command: 'job status <id>',
  offers: ['runs'],
  examples: [
    ['20261226-060102-k3x9qa', 'Show the state of each target'],
    ['-follow 20261226-060102-k3x9qa', 'Show live progress until the run ends'],
  ],
  describe:
    "Shows a run and the state or result of each target. The command works on any member. Exits 0 if every target has succeeded, 2 if the run is still in progress, and 1 otherwise. With -json, the command also prints each target's output.",
  flagsAnywhere: true,
  builder: {
    follow: {
      type: 'boolean',
      describe: "Show progress until the run ends, and then print the output, as 'reeve job run' does.",
    },
    ...REPORT_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const id = runIdOf(args, context.program);
    const format = outputFormat(flags);
    return withLink(context, flags, async (link) => {
      const status = await readStatus(link, id);
      if (flags.follow) return follow(link, status, flags, context, detachSignal(context));
      if (format === 'json') await printJson(link, status, status.targets, context);
      else {
        const steps = nextSteps(status, context.program, flags).join('\n');
        context.out.line(statusText(status, palette(context.screen.colours)) + (steps && `\n\n${steps}`));
      }
      return exitCodeOf(status);
    });
  },
});

function statusText(status: RunStatus, paint: Palette): string {
  const { plan, by, coordinator, startedAt, notes } = status;
  return [
    verdictText(status, paint),
    ...coverageLines(status, paint),
    `Job: ${planText(plan)}`,
    printable(`Started at ${clock(startedAt, new Date())} by ${by}; coordinated by ${coordinator}`),
    ...notes.map((note) => paint.yellow(printable(note))),
    '',
    targetTable(status, paint),
  ].join('\n');
}
