import { nearest } from '../../base/suggest.ts';
import type { MemberInfo } from '../../events/event.ts';
import { type CommandContext, defineCommand, EXIT, explained, usageError, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';
import { nameText } from '../style.ts';

/** `force-leave`: like Serf it prints nothing on success. It warns on standard error if the member is unknown or alive. */
export const command = defineCommand({
  command: 'force-leave <name>',
  offers: ['members'],
  examples: [
    ['db3', 'Stop trying to reach the failed db3'],
    ['-prune db3', 'And forget it at once'],
  ],
  describe:
    'Forces a member into the "left" state. Meant for failed members that will never come back; the cluster would otherwise try to reach them for a day. A member that is in fact alive rejoins by itself.',
  builder: {
    prune: { type: 'boolean', describe: 'Remove the member from the list of members.' },
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context) => {
    const [name] = args;
    if (name === undefined || args.length > 1) {
      throw usageError('A node name must be specified to force leave.');
    }
    return withAgent(context, flags, async (client) => {
      const members = await explained('Error force leaving', client.members());
      // Sent even for an unknown name: another member may know it, and to Serf's scripts this is not an error.
      await explained('Error force leaving', client.forceLeave(name, flags.prune));
      warnIfIneffective(name, members, context);
      return EXIT.ok;
    });
  },
});

function warnIfIneffective(
  name: string,
  members: readonly MemberInfo[],
  { out, program, screen }: CommandContext,
): void {
  const known = members.find((member) => member.name === name);
  if (known === undefined) {
    const near = nearest(
      name,
      members.map((member) => member.name),
    );
    const meant = near === undefined ? '' : ` Did you mean '${nameText(near, screen)}'?`;
    out.error(
      `No member is called '${name}', so none was removed.${meant} '${program} members' lists them all.`,
    );
  } else if (known.status === 'alive') {
    out.error(
      `Warning: '${name}' is alive, so force-leave has no lasting effect: the member rejoins at once. ` +
        `Run '${program} leave' on that host. If the host is compromised, block it in the firewall, ` +
        'run force-leave -prune when it has failed, and then rotate the encryption key.',
    );
  }
}
