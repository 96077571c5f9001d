import { defineCommand, EXIT, explained, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';

/** `leave`: makes the agent leave the cluster. The agent responds only after the leave has completed. */
export const command = defineCommand({
  command: 'leave',
  examples: [['', 'Leave the cluster and stop the agent']],
  describe:
    'Makes the agent leave the cluster gracefully and stop. Other members mark the agent as left rather than failed, and do not try to reconnect. The agent forgets the cluster, whereas an agent with a state directory rejoins after a stop by signal. An agent with a join address, such as retry_join, still rejoins at its next start.',
  stray: ([name = ''], program) =>
    `this command makes the agent itself leave. To remove the failed member ${name}, use '${program} force-leave ${name}'`,
  builder: { ...RPC_FLAGS },
  handler: (flags, context) =>
    withAgent(context, flags, async (client) => {
      await explained('Error leaving', client.leave());
      context.out.line('Graceful leave complete');
      return EXIT.ok;
    }),
});
