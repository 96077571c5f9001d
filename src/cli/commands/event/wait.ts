import {
  type EventReport,
  type EventSendRequest,
  exitCodeOf,
  type MemberResult,
} from '../../../api/event-results.ts';
import { messageOf } from '../../../base/errors.ts';
import { RPC_ERRORS } from '../../../servers/rpc/protocol.ts';
import { type AgentClient, type CommandContext, explained } from '../../command.ts';
import type { OutputFormat } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { clip } from '../../style.ts';
import { countUnfiltered, progressLine, resultLines } from './text.ts';

const CLEAR_LINE = '\r\x1b[K';
const STEPS = {
  [RPC_ERRORS.unsupportedCommand]:
    'this agent is Serf or an older reeve, so nothing was sent. Upgrade the agent, or omit -wait',
};

/** Sends the event, prints each member's result, and returns the exit code. */
export async function sendAndWait(
  client: AgentClient,
  request: EventSendRequest,
  format: OutputFormat,
  context: CommandContext,
): Promise<number> {
  const { out } = context;
  const first = await explained('Error sending event', client.call('event-send', request), STEPS);
  const signal = context.interrupted();
  const members = await follow(
    client,
    first,
    signal,
    format === 'text' && context.screen.interactive,
    context,
  );
  if (format === 'json')
    out.line(
      goJson({ event: request.name, ltime: first.ltime, members, only_unfiltered: countUnfiltered(members) }),
    );
  else out.line(resultLines(members, context).join('\n'));
  if (members.every(({ result }) => result === 'no handler'))
    out.error(`No member has a handler for '${request.name}', so nothing ran. Check the name.`);
  if (signal.aborted && (context.screen.showsErrors || context.screen.interactive))
    await context.exitAsInterrupted?.();
  return exitCodeOf(members);
}

async function follow(
  client: AgentClient,
  first: EventReport,
  signal: AbortSignal,
  showsProgress: boolean,
  { out, screen }: CommandContext,
): Promise<readonly MemberResult[]> {
  let report = first;
  let failure: string | undefined;
  try {
    while (!report.finished && !signal.aborted) {
      if (showsProgress) out.raw(CLEAR_LINE + clip(progressLine(report.members), screen.size().columns - 1));
      report = await client.call('event-results', { id: first.id });
    }
  } catch (error) {
    failure = messageOf(error);
  }
  if (showsProgress) out.raw(CLEAR_LINE);
  if (report.members.some(({ final }) => !final))
    out.error(
      `Stopped waiting${failure === undefined ? '' : ` (${failure})`}. The event was sent, and its handlers keep running.`,
    );
  if (failure === undefined) return report.members;
  const lost = { result: 'unknown', reason: 'the local agent stopped reporting' } as const;
  return report.members.map((member) =>
    member.final || member.result === 'failed' || member.result === 'dropped'
      ? member
      : { ...member, ...lost },
  );
}
