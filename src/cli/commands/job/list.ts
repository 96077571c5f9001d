import type { JobList } from '../../../api/jobs.ts';
import { span } from '../../../base/format.ts';
import { clock } from '../../../system/local-time.ts';
import { defineCommand, EXIT } from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { titledTable } from '../../layout.ts';
import { type Palette, palette, printable } from '../../style.ts';
import { withLink } from './agent-link.ts';
import { countsText, statePaint } from './text.ts';

export const command = defineCommand({
  command: 'job list',
  examples: [['', "List this host's jobs and recent runs"]],
  describe:
    'Lists the jobs that this host declares, and the recent runs that this host has coordinated or taken part in. The newest run is first.',
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async (flags, context) => {
    const format = outputFormat(flags);
    const list = await withLink(context, flags, (link) =>
      link.once('Error listing the jobs', (client) => client.call('jobs')),
    );
    const paint = palette(context.screen.colours);
    context.out.line(
      format === 'json' ? goJson(list) : `${jobsText(list, paint)}\n\n${runsText(list, paint)}`,
    );
    return EXIT.ok;
  },
});

function jobsText({ node, jobs }: JobList, paint: Palette): string {
  if (jobs.length === 0)
    return `${printable(node)} declares no jobs under 'jobs' in its configuration. You can still start jobs on other members from this host.`;
  const rows = jobs.map(({ name, timeoutMs, drain, reboot, signed }) => [
    printable(name),
    timeoutMs > 0 ? span(timeoutMs) : 'none',
    ...[drain, reboot, signed].map((flag) => (flag ? 'yes' : 'no')),
  ]);
  return titledTable(['JOB', 'TIMEOUT', 'DRAIN', 'REBOOT', 'SIGNED'], rows, paint);
}

function runsText({ node, runs }: JobList, paint: Palette): string {
  if (runs.length === 0) return `${printable(node)} has not coordinated or taken part in any run.`;
  const now = new Date();
  const rows = runs.map((run) => [
    ...[run.id, run.job].map(printable),
    statePaint(run.state, paint)(printable(run.state)),
    ...[clock(run.startedAt, now), run.by, countsText(run)].map(printable),
  ]);
  return titledTable(['RUN', 'JOB', 'STATE', 'STARTED', 'BY', 'TARGETS'], rows, paint);
}
