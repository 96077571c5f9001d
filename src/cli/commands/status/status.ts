import { defineCommand, EXIT, explained, withAgent } from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { palette } from '../../style.ts';
import { collectStatus } from './collect.ts';
import { statusLines } from './text.ts';

export const command = defineCommand({
  command: 'status',
  examples: [
    ['', 'Show members, services, duties, releases, jobs and problems on one screen'],
    ['-json', 'Print the complete summary as JSON'],
  ],
  describe: [
    'Summarises the cluster as this agent sees it: members by status; services with their numbers of healthy and total instances; duties with their owners; which hosts have the current release of each job with catch_up, and the command that repairs the others; job runs that are active, were interrupted or failed recently; and the problems of all members. Lists are shortened to fit on one screen, with unhealthy entries first. The JSON output is complete.',
    "The exit code is 0 whenever the agent answers. For monitoring, use 'reeve health -all'. If the agent has no service catalog, as with Serf, the command counts services from the members' 'role' tags.",
  ].join('\n\n'),
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async (flags, context) => {
    const format = outputFormat(flags);
    const { out, screen } = context;
    return withAgent(context, flags, async (client) => {
      const status = await explained(
        'Error querying agent',
        collectStatus(client, context, flags['rpc-addr']),
      );
      if (format === 'json') out.line(goJson(status as unknown as Json));
      else
        out.line(statusLines(status, palette(screen.colours), screen.size(), screen.interactive).join('\n'));
      return EXIT.ok;
    });
  },
});
