import { defineCommand, EXIT, explained, usageError, withAgent } from '../command.ts';
import { RPC_FLAGS } from '../flags.ts';
import { flagAsPayload, refuseExtraArguments } from '../late-flag.ts';
import {
  givesAdvice,
  hostAsArgument,
  mayMeanHosts,
  tagAsPayload,
  warnOfMistakes,
} from '../likely-mistake.ts';
import { PAYLOAD_FLAGS, readPayload } from '../payload.ts';

/**
 * `event`: sends a user event. Without a payload argument, the payload is nil. An empty argument sends an empty
 * payload.
 */
export const command = defineCommand({
  command: 'event <name> [payload]',
  examples: [
    ['restart', 'Send an event named restart'],
    ['deploy v42', 'Send an event with a payload'],
    ['-coalesce=false deploy v42', 'Deliver every event, even in a burst'],
    ['-- deploy -x', 'Send a payload that starts with a dash'],
  ],
  describe:
    'Sends a user event to every node in the cluster. Each node runs its handlers for that event name, with the payload on standard input.',
  builder: {
    coalesce: {
      type: 'boolean',
      default: true,
      describe:
        'If several events with the same name are sent within a short time, deliver only the last event. Default: true.',
    },
    ...PAYLOAD_FLAGS,
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context, given, dashesAt) => {
    const [name, text] = args;
    if (name === undefined) throw usageError('An event name must be specified.');
    const line = { command: 'event', given, args, dashesAt };
    refuseExtraArguments(line, context);
    const payload = await readPayload('event', { text, stdin: flags.stdin }, context);
    const late = await flagAsPayload(line, flags, context, (members) =>
      members.filter(({ status }) => status === 'alive').map((member) => member.name),
    );
    await warnOfMistakes(context, late);
    return withAgent(context, flags, async (client) => {
      // Scripts often send a member's name as the payload, and must not pay for a member list with each event.
      if (context.screen.showsErrors && givesAdvice(context) && mayMeanHosts(line)) {
        // Without a member list, the event is sent unchecked.
        const alive = (await client.members().catch(() => [])).filter(({ status }) => status === 'alive');
        const names = alive.map((member) => member.name);
        await warnOfMistakes(context, hostAsArgument(line, names), tagAsPayload(line, alive));
      }
      await explained('Error sending event', client.event(name, payload, flags.coalesce));
      context.out.line(`Event '${name}' dispatched! Coalescing enabled: ${flags.coalesce}`);
      return EXIT.ok;
    });
  },
});
