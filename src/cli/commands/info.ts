import { warn } from '../../base/message.ts';
import type { StatGroups } from '../../servers/rpc/protocol.ts';
import { defineCommand, EXIT, explained, withAgent } from '../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../flags.ts';
import { goJson, sortedByBytes } from '../format.ts';

export const command = defineCommand({
  command: 'info',
  examples: [
    ['', "Show the agent's counters, tags and handlers"],
    ['--json', 'Print the information as JSON'],
  ],
  describe: "Shows the agent's statistics, tags and handlers, for debugging.",
  stray: 'ignored',
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async (flags, context) => {
    const format = outputFormat(flags);
    return withAgent(context, flags, async (client) => {
      const groups = await explained('Error querying agent', client.stats());
      // Warn about network problems, because such problems can make the member list and these statistics stale.
      const problems = context.screen.showsErrors ? (groups.get('network') ?? []) : [];
      for (const [, text] of problems) warn(context, text);
      context.out.line(format === 'json' ? goJson(groups) : statsText(groups));
      return EXIT.ok;
    });
  },
});

function statsText(groups: StatGroups): string {
  const lines = sortedByBytes(groups).flatMap(([group, values]) => [
    `${group}:`,
    ...sortedByBytes(values).map(([key, value]) => `\t${key} = ${value}`),
  ]);
  return lines.join('\n').trim();
}
