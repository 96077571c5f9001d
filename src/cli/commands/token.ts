import { issueToken, joinCommand } from '../../setup/join/token.ts';
import { defineCommand, EXIT, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';

export const command = defineCommand({
  command: 'token',
  examples: [
    ['', 'Print the command that joins another host to this cluster'],
    ['-q', 'Print only the token, for a file or a pipe'],
  ],
  describe: [
    "Prints the command that joins another host to this agent's cluster. The token in that command holds the primary gossip key, the cluster label and the addresses of a few live members. Requires full access to the agent.",
    'The token is a secret. It does not expire, but a key rotation invalidates it.',
  ].join('\n\n'),
  builder: { q: { type: 'boolean', describe: 'Print only the token.' }, ...RPC_FLAGS },
  handler: (flags, context) =>
    withAgent(context, flags, async (client) => {
      const token = await issueToken(client, { keepHold: true });
      context.out.line(flags.q ? token : joinCommand(context.program, token));
      return EXIT.ok;
    }),
});
