import { capital, listed } from '../../../base/format.ts';
import { fixable, warn } from '../../../base/message.ts';
import { type CommandContext, defineCommand, EXIT, withAgent } from '../../command.ts';
import { type FlagTable, FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { palette } from '../../style.ts';
import { askMembers, hasTargets, targetFlags } from '../remote/ask.ts';
import { type DiffReport, diffReport } from './report.ts';
import { diffText } from './text.ts';

const FLAGS = {
  ...targetFlags('Compare'),
  ignore: {
    type: 'array',
    value: 'name',
    describe: 'Omit the handler, job, check, renderer or duty of this name; may be repeated.',
  },
  ...FORMAT_FLAGS,
  ...RPC_FLAGS,
} as const satisfies FlagTable;

export const command = defineCommand({
  command: 'diff',
  examples: [
    ['', 'Compare the hosts of each role'],
    ['-node=web1 -node=web2', 'Compare two hosts'],
    ['-tag role=web -ignore=announce', "Compare the web servers, apart from 'announce'"],
  ],
  describe: [
    "Compares the loaded handlers, jobs, checks, renderers and duties, and their scripts and templates, among the hosts that have the same 'role' tag. With -node or -tag, the selected hosts form one group. The output names fields and files, but shows no values or contents.",
    'Exits 0 if the hosts agree, and 1 if they differ. Exits 2 after an error, if no two hosts were compared, or if a host could not be asked. This command requires full access to the agent, and an encrypted cluster.',
  ].join('\n\n'),
  builder: FLAGS,
  errorExit: EXIT.incomplete,
  handler: async (flags, context) => {
    const format = outputFormat(flags);
    const answers = await withAgent(context, flags, (client) => askMembers(client, flags, 'inventory', {}));
    const report = diffReport(answers, { byRole: !hasTargets(flags), ignored: flags.ignore });
    const paint = palette(context.screen.colours);
    context.out.line(
      format === 'json' ? goJson(report as object as Json) : diffText(report, paint, Date.now()),
    );
    return conclude(report, context);
  },
});

function conclude({ groups, not_compared: others }: DiffReport, context: CommandContext): number {
  const missed = others.filter(({ incomplete }) => incomplete);
  for (const [fix, hosts] of Map.groupBy(missed, (host) => host.fix)) {
    const problem = `the comparison lacks ${listed(hosts.map(({ node }) => node))}.`;
    warn(context, problem, ...(fix === undefined ? [] : [`${capital(fix)}.`]));
  }
  if (groups.some(({ differences }) => differences.length > 0)) return EXIT.error;
  if (missed.length > 0) return EXIT.incomplete;
  if (groups.some(({ hosts }) => hosts.length > 1)) return EXIT.ok;
  throw fixable(
    'No two hosts were compared.',
    `To compare hosts whatever their 'role' tag is, run: ${context.program} diff -node=NAME -node=NAME`,
  );
}
