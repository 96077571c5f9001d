import { defineCommand, EXIT, usageError, withAgent } from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { palette } from '../../style.ts';
import { askDuties } from './ask.ts';
import { move } from './move.ts';
import { dutiesText } from './text.ts';

export const command = defineCommand({
  command: 'duty [action] [name] [member]',
  offers: [['list', 'move'], ([action]) => (action === 'move' ? 'duties' : undefined), 'members'],
  examples: [
    ['', 'List duties with their owners and candidates'],
    ['move vip', 'Move the duty vip to this member'],
    ['move vip web2', 'Move the duty vip to web2'],
  ],
  describe: [
    'Lists duties or moves one to another member. A duty assigns a singleton job or a virtual IP to one member. The members agree on the owner without a central server.',
    'For each duty, the list shows the owner, the lease, the voters, the members that are not eligible, and any problems. To see the lease length and the voter names, run this command against an agent that is a candidate for the duty.',
    "The move action succeeds when the previous owner has released the duty and the new owner's script has succeeded. If a duty has no voters, two members may own the duty at the same time during a network partition (split brain).",
  ].join('\n\n'),
  flagsAnywhere: true,
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async ({ _: args, ...flags }, context) => {
    const [action = 'list', name, member, ...more] = args;
    const format = outputFormat(flags);
    if (action !== 'list' && action !== 'move')
      throw usageError(`unknown action '${action}'; use list or move`);
    if (more.length > 0 || (action === 'list' && name !== undefined))
      throw usageError(`too many arguments: ${args.join(' ')}`);
    if (action === 'move' && name === undefined) throw usageError("'move' needs the name of a duty");
    return withAgent(context, flags, async (client) => {
      const list = await askDuties(client);
      const shown =
        name === undefined ? list : await move(client, list, { name, member }, context.interrupted());
      if (format === 'json') context.out.line(goJson(shown));
      else context.out.line(dutiesText(shown, palette(context.screen.colours)));
      return EXIT.ok;
    });
  },
});
