// `event -wait` and `event -results`. Both print each member's result, and return the exit code.

import {
  type EventFindRequest,
  type EventReport,
  type EventSendRequest,
  exitCodeOf,
  type MemberResult,
  mayHaveReachedNobody,
} from '../../../api/event-results.ts';
import { RPC_ERRORS } from '../../../servers/rpc/protocol.ts';
import { ownCallers } from '../../../system/programs/lineage.ts';
import { type AgentClient, type CommandContext, explained } from '../../command.ts';
import type { OutputFormat } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { retyped, shownWords, type TypedLine } from '../../likely-mistake.ts';
import { printable } from '../../style.ts';
import { type FollowOptions, follow } from './follow.ts';
import { checkRequired, selectRequired } from './required.ts';
import { absenceAdvice, countUnfiltered, foundLine, resultLines } from './text.ts';

/** The flags that a later `-results` repeats. */
const KEPT_FLAGS = ['rpc-addr', 'rpc-auth', 'require', 'allow-absent', 'timeout', 'format', 'json'];

export interface WaitOptions extends Pick<FollowOptions, 'flags' | 'timeoutMs'> {
  readonly format: OutputFormat;
  readonly allowsAbsent: boolean;
  /** The values of `-require`. */
  readonly requiredTags: readonly string[];
  readonly line: TypedLine;
}

export async function sendAndWait(
  client: AgentClient,
  request: EventSendRequest,
  options: WaitOptions,
  context: CommandContext,
): Promise<number> {
  const required = await selectRequired(client, options.requiredTags);
  const first = await explained(
    'Error sending event',
    client.call('event-send', { ...request, callers: ownCallers() }),
    {
      [RPC_ERRORS.unsupportedCommand]:
        'this agent is Serf, so nothing was sent. Use a reeve agent, or omit -wait',
    },
  );
  return report(client, request.name, first, { ...options, required }, context);
}

export async function findAndWait(
  client: AgentClient,
  request: EventFindRequest,
  options: WaitOptions,
  context: CommandContext,
): Promise<number> {
  const required = await selectRequired(client, options.requiredTags);
  const first = await explained(
    'Error finding the event',
    client.call('event-find', { ...request, callers: ownCallers() }),
    {
      [RPC_ERRORS.unsupportedCommand]: 'this agent is Serf. Run the command on a member that runs reeve',
    },
  );
  context.out[options.format === 'json' ? 'error' : 'line'](foundLine(first));
  return report(client, first.name, first, { ...options, required }, context);
}

async function report(
  client: AgentClient,
  name: string,
  first: EventReport,
  {
    format,
    allowsAbsent,
    line,
    required,
    ...options
  }: WaitOptions & { readonly required: ReadonlySet<string> },
  context: CommandContext,
): Promise<number> {
  const { out, program, screen } = context;
  const { event_id: id, ltime } = first;
  const signal = context.interrupted();
  const showsProgress = format === 'text' && screen.interactive;
  const results = await follow(client, first, { ...options, signal, showsProgress }, context);
  const { members, unmet } = checkRequired(results, required, name, allowsAbsent);
  const isDoubtful = !allowsAbsent && mayHaveReachedNobody(members);
  if (format === 'json') {
    out.line(
      goJson({ event: name, ...(id && { id }), ltime, members, only_unfiltered: countUnfiltered(members) }),
    );
    for (const advice of absenceAdvice(members, program)) out.error(advice);
  } else out.line(resultLines(members, context, !isDoubtful && unmet === undefined).join('\n'));
  if (members.every(({ result }) => result === 'no handler' || result === 'absent')) {
    const who = members.some(({ result }) => result === 'absent') ? 'live member' : 'member';
    const fix = name.startsWith('user:')
      ? "Omit 'user:', which belongs only in a handler's filter."
      : `Check the name. If the handler is new, run '${program} reload' on its host.`;
    out.error(printable(`No ${who} has a handler for '${name}', so nothing ran. ${fix}`));
  }
  if (unmet !== undefined) out.error(printable(`-require is not met: ${unmet}.`));
  else if (isDoubtful)
    out.error(
      printable(
        `The event may have run nowhere: ephemeral members were absent, and only one member's unfiltered handlers have succeeded. If that is enough, add -allow-absent, or give the handler the filter 'user:${name}'.`,
      ),
    );
  const code = unmet === undefined ? exitCodeOf(members, allowsAbsent) : 1;
  if (id !== undefined && (code === 2 || members.some(isOpen))) {
    const given = line.given.filter((flag) => KEPT_FLAGS.includes(flag.name));
    const words = retyped(
      { ...line, command: 'event -results', given },
      `-id=${id}`,
      ...(name.startsWith('-') ? ['--'] : []),
      name,
    );
    out.error(
      printable(
        `To ask for the results again, without sending the event, run: ${program} ${shownWords(words)}`,
      ),
    );
  }
  if (signal.aborted && (screen.showsErrors || screen.interactive)) await context.exitAsInterrupted?.();
  return code;
}

function isOpen({ final, result }: MemberResult): boolean {
  return !final || result === 'unknown';
}
