import { isSerf, warn } from '../../base/message.ts';
import { nearest } from '../../base/suggest.ts';
import type { MemberInfo } from '../../events/event.ts';
import { type CommandContext, defineCommand, EXIT, explained, usageError, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';
import { gossiped } from '../gossiped.ts';
import { nameText } from '../style.ts';

/** Like Serf, prints nothing on success. Warns on stderr if the member is unknown or alive. */
export const command = defineCommand({
  command: 'force-leave <name>',
  offers: ['members'],
  examples: [
    ['db3', 'Stop reconnecting to the failed member db3'],
    ['-prune db3', 'Also reap db3 immediately'],
  ],
  describe:
    'Forces a member into the "left" state. Use this command for failed or stopped members that will not return; otherwise they are expected back for a day. A member that is still alive rejoins automatically.',
  flagsAnywhere: 'own',
  builder: {
    prune: { type: 'boolean', describe: 'Reap the member: delete it from the member list.' },
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const [name] = args;
    if (name === undefined || args.length > 1) {
      const more = args.length > 1 && !isSerf(context) ? ' The command takes one name.' : '';
      throw usageError(`A node name must be specified to force leave.${more}`);
    }
    return withAgent(context, flags, async (client) => {
      const members = await explained('Error force leaving', client.membersFiltered({ absent: true }));
      // Send the request even if this agent does not know the name. Another member may know the name, and scripts
      // written for Serf expect success.
      await gossiped('Error force leaving', client.forceLeave(name, flags.prune), context);
      warnIfIneffective(name, members, context);
      return EXIT.ok;
    });
  },
});

function warnIfIneffective(name: string, members: readonly MemberInfo[], context: CommandContext): void {
  const { out, program, screen } = context;
  const known = members.find((member) => member.name === name);
  if (known === undefined) {
    const near = nearest(
      name,
      members.map((member) => member.name),
    );
    const meant = near === undefined ? '' : ` Did you mean '${nameText(near, screen)}'?`;
    const isAlone = members.filter(({ status }) => status === 'alive').length <= 1;
    const effect = isAlone
      ? '. If the agent was looking for a former member of that name, it has stopped.'
      : ', so no member was removed from the list. Duties no longer count a former member of that name.';
    out.error(`No member is called '${name}'${effect}${meant} '${program} members' lists all members.`);
  } else if (known.status === 'alive') {
    warn(
      context,
      `'${name}' is alive, so force-leave has no lasting effect: the member rejoins at once.`,
      `Run '${program} leave' on the host of the member.`,
      'If the host is compromised, block the host in the firewall, run force-leave -prune once the member is marked as failed, and then rotate the encryption key.',
    );
  }
}
