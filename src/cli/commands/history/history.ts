import { HISTORY_TYPES, type HistoryPage, type HistoryRequest } from '../../../api/history.ts';
import { partsOf, warn } from '../../../base/message.ts';
import { nearest } from '../../../base/suggest.ts';
import { nameWord } from '../../../base/text.ts';
import { sleep } from '../../../system/timers.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  usageError,
  withAgent,
} from '../../command.ts';
import { COUNT, FORMAT_FLAGS, type OutputFormat, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { compactJson, goJson } from '../../format.ts';
import { palette } from '../../style.ts';
import { parseTime, TIME_FORMATS } from './parse-time.ts';
import { HistoryText } from './text.ts';

/** The default number of entries shown if `-since` is not given. */
const DEFAULT_LIMIT = 100;
const FOLLOW_MS = 500;

export const command = defineCommand({
  command: 'history',
  examples: [
    ['', 'Show the last 100 entries'],
    ['-since=2h', 'Show the last two hours'],
    ['-since=22:00 -until=06:00', 'Show the entries of last night'],
    ['-node=db2 -type=failed,join', 'Show when db2 failed and rejoined'],
    ['-follow', 'Stream new entries until Ctrl-C'],
  ],
  describe: [
    'Shows the cluster history that this agent recorded: joins, leaves, failures, suspicions, events, handler runs and agent restarts.',
    "Use 'reeve why NAME' for an explanation of one member's status.",
  ].join('\n\n'),
  stray: (words) => `To filter by member, use -node=${nameWord(words[0])}`,
  builder: {
    since: {
      type: 'string',
      value: 'time',
      describe: `Show only entries since this time: ${TIME_FORMATS}.`,
    },
    until: { type: 'string', value: 'time', describe: 'Show only entries before this time.' },
    node: {
      type: 'string',
      value: 'regexp',
      offer: 'members',
      describe: 'Show only entries from or about members whose whole name matches this pattern.',
    },
    type: {
      type: 'string',
      value: 'types',
      offer: HISTORY_TYPES,
      describe: `Show only these entry types, separated by commas: ${HISTORY_TYPES.join(', ')}.`,
    },
    limit: {
      type: 'number',
      range: COUNT,
      value: 'n',
      describe: `Show the newest n entries; 0 shows all. Default: ${DEFAULT_LIMIT}, or all with -since.`,
    },
    follow: { type: 'boolean', describe: 'Stream new entries. With --json, print one entry per line.' },
    ...FORMAT_FLAGS,
    ...RPC_FLAGS,
  },
  handler: (flags, context, given) => {
    const format = outputFormat(flags);
    const isLimited = given.some(({ name }) => name === 'limit');
    const defaultLimit = flags.since === '' ? DEFAULT_LIMIT : 0;
    const request: HistoryRequest = {
      node: flags.node,
      types: typesOf(flags.type),
      limit: isLimited ? flags.limit : defaultLimit,
      ...spanOf(flags.since, flags.until),
    };
    if (flags.follow && flags.until !== '') throw usageError('-until cannot be used with -follow');
    return withAgent(context, flags, async (client) => {
      const page = await explained('Error reading the history', client.call('history', request));
      const show = printer(context, format, flags.follow);
      show(page);
      if (flags.follow) await follow({ client, request, last: page.last, show }, context);
      return EXIT.ok;
    });
  },
});

function typesOf(text: string): readonly string[] {
  const types = text.split(',').filter((type) => type !== '');
  const unknown = types.find((type) => !HISTORY_TYPES.some((known) => known === type));
  if (unknown === undefined) return types;
  const like = nearest(unknown, HISTORY_TYPES);
  throw usageError(`'${unknown}' is not an entry type${like === undefined ? '' : `; did you mean ${like}?`}`);
}

/** Converts `-since` and `-until` to the timestamps of the RPC request. */
function spanOf(since: string, until: string): Pick<HistoryRequest, 'since' | 'until'> {
  const now = new Date();
  const momentIn = (flag: string, text: string, after?: Date): Date | undefined => {
    const found = text === '' ? undefined : parseTime(text, now, after);
    if (found === undefined && text !== '')
      throw usageError(`-${flag}=${text} is not a valid time: use ${TIME_FORMATS}`);
    return found;
  };
  const from = momentIn('since', since);
  const to = momentIn('until', until, from);
  if (from !== undefined && to !== undefined && to < from) throw usageError('-until is before -since');
  return { ...(from && { since: from.toISOString() }), ...(to && { until: to.toISOString() }) };
}

/**
 * Returns a function that prints one page of history entries. Warnings about the agent's own network are printed before
 * the entries, and each warning is printed only once.
 */
function printer(
  context: CommandContext,
  format: OutputFormat,
  isStream: boolean,
): (page: HistoryPage) => void {
  const { out, screen } = context;
  const text = new HistoryText(palette(screen.colours));
  const printed = new Set<string>();
  let isFirst = true;
  return (page) => {
    for (const warning of page.warnings) if (!printed.has(warning)) warn(context, ...partsOf(warning));
    printed.clear();
    for (const warning of page.warnings) printed.add(warning);
    if (format === 'json' && isStream) {
      for (const entry of page.entries) out.line(compactJson(entry));
    } else if (format === 'json') {
      out.line(goJson(page));
    } else {
      text.measure(page.entries);
      for (const line of page.entries.flatMap((entry) => text.lines(entry))) out.line(line);
      if (isFirst && page.entries.length === 0) out.line('No entries found.');
    }
    isFirst = false;
  };
}

interface Following {
  readonly client: AgentClient;
  readonly request: HistoryRequest;
  readonly last: number;
  readonly show: (page: HistoryPage) => void;
}

/** Polls for new entries until interrupted. */
async function follow({ client, request, last, show }: Following, context: CommandContext): Promise<void> {
  const over = AbortSignal.any([context.interrupted(), context.out.broken]);
  let after = last;
  while (!over.aborted) {
    await sleep(FOLLOW_MS, { signal: over });
    if (over.aborted) return;
    const page = await explained(
      'Error reading the history',
      client.call('history', { ...request, limit: 0, after }),
    );
    after = page.last;
    show(page);
    await context.out.ready();
  }
}
