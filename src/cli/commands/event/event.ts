import { encodeBase64 } from '../../../base/base64.ts';
import { listed } from '../../../base/format.ts';
import { plural } from '../../../base/text.ts';
import { isAbsent } from '../../../events/absence.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { type CommandContext, defineCommand, EXIT, explained, usageError, withAgent } from '../../command.ts';
import { positiveDuration } from '../../duration-flag.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { flagAsPayload, refuseExtraArguments } from '../../late-flag.ts';
import {
  givesAdvice,
  hostAsArgument,
  isOperatorCall,
  tagAsPayload,
  warnOfMistakes,
} from '../../likely-mistake.ts';
import { PAYLOAD_FLAGS, readPayload } from '../../payload.ts';
import { printable } from '../../style.ts';

/**
 * `event`: sends a user event. Without a payload argument, the payload is nil. An empty argument sends an empty
 * payload.
 */
export const command = defineCommand({
  command: 'event <name> [payload]',
  examples: [
    ['restart', 'Send an event named restart'],
    ['deploy v42', 'Send an event with a payload'],
    ['-wait deploy v42', "Wait for the handlers, and show each member's result"],
    ['-coalesce=false deploy v42', 'Deliver every event, even in a burst'],
    ['-- deploy -x', 'Send a payload that starts with a dash'],
  ],
  describe: [
    'Sends a user event to every node in the cluster. Each node runs its handlers for that event name, with the payload on standard input.',
    "With -wait, shows what each member's handlers did. The exit code is 1 if a run failed or was dropped, or if no member has a handler. Otherwise it is 2 if a member is absent or its result is missing, and 0 if all succeeded. Ctrl-C ends only the wait.",
    "An event cannot select hosts, and is not kept for absent hosts. To run a command on chosen hosts, use a job ('reeve job run'). For a value that must also reach hosts that return later, use a setting ('reeve setting').",
  ].join('\n\n'),
  builder: {
    coalesce: {
      type: 'boolean',
      default: true,
      describe:
        'If several events with the same name are sent within a short time, deliver only the last event. Default: true, or false with -wait.',
    },
    wait: { type: 'boolean', describe: "Wait for every member's handlers, and show their results." },
    timeout: {
      type: 'string',
      value: 'duration',
      default: '5m',
      describe: 'For -wait: how long to wait. Default: 5m.',
    },
    format: { ...FORMAT_FLAGS.format, describe: 'For -wait: the output format. Default: text.' },
    json: FORMAT_FLAGS.json,
    ...PAYLOAD_FLAGS,
    ...RPC_FLAGS,
  },
  handler: async ({ _: args, ...flags }, context, given, dashesAt) => {
    const [name, text] = args;
    if (name === undefined) throw usageError('An event name must be specified.');
    const line = { command: 'event', given, args, dashesAt };
    refuseExtraArguments(line, context);
    const stray = given.find((flag) => ['timeout', 'format', 'json'].includes(flag.name));
    if (stray !== undefined && !flags.wait) throw usageError(`-${stray.name} applies only with -wait.`);
    const [timeoutMs, format] = [Math.ceil(positiveDuration('timeout', flags.timeout)), outputFormat(flags)];
    const payload = await readPayload('event', { text, stdin: flags.stdin }, context);
    const late = await flagAsPayload(line, flags, context, (members) =>
      members.filter(({ status }) => status === 'alive').map((member) => member.name),
    );
    await warnOfMistakes(context, late);
    return withAgent(context, flags, async (client) => {
      // Scripts must not pay for a member list with each event. Without the list, the event is sent unchecked.
      const isChecked = context.screen.showsErrors && givesAdvice(context);
      const members = isChecked ? await client.membersFiltered({ absent: true }).catch(() => []) : [];
      const alive = members.filter(({ status }) => status === 'alive');
      const names = alive.map((member) => member.name);
      await warnOfMistakes(context, hostAsArgument(line, names), tagAsPayload(line, alive));
      if (flags.wait) {
        const coalesce = flags.coalesce && given.some((flag) => flag.name === 'coalesce');
        const request = {
          name,
          coalesce,
          timeoutMs,
          ...(payload && { payload: encodeBase64(payload), hasPayload: true }),
        };
        return (await import('./wait.ts')).sendAndWait(client, request, format, context);
      }
      await explained('Error sending event', client.event(name, payload, flags.coalesce));
      context.out.line(`Event '${name}' dispatched! Coalescing enabled: ${flags.coalesce}`);
      warnOfAbsent(members, context);
      return EXIT.ok;
    });
  },
});

function warnOfAbsent(members: readonly MemberInfo[], context: CommandContext): void {
  const names = members
    .filter(isAbsent)
    .map(({ name, status }) => `${name} (${status === 'left' ? 'stopped' : status})`);
  if (names.length === 0 || !isOperatorCall(context)) return;
  context.out.error(
    printable(
      `Warning: ${plural(names.length, 'absent member')} may never get this event: ${listed(names)}. If a host is gone, remove it with '${context.program} force-leave NAME'.`,
    ),
  );
}
