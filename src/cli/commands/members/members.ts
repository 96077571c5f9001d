import { listed } from '../../../base/format.ts';
import { readTags } from '../../../base/go-values.ts';
import { warn } from '../../../base/message.ts';
import { shellWord } from '../../../base/text.ts';
import { MEMBER_STATUSES, type MemberInfo } from '../../../events/event.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  withAgent,
} from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { mayAddNotes } from '../../likely-mistake.ts';
import { palette, printable } from '../../style.ts';
import { knownRenderers } from '../render/known.ts';
import { membersJson, membersSummary, membersTable, membersText, statusNotes } from './table.ts';

/** Prints Serf's format for scripts (agent.md 15.3), or a table on a terminal. */
export const command = defineCommand({
  command: 'members',
  examples: [
    ['', 'List all members: name, address, status, tags'],
    ['-status=failed', 'List failed members'],
    ['-tag role=web -status=alive', 'List live web servers'],
    ['--watch', 'Update the list until Ctrl-C'],
    ['--json', 'Print the list as JSON'],
  ],
  describe: [
    'Lists the members of the cluster, including those that have failed, stopped or left. A stopped member has the status left. Each filter is a regular expression that must match the whole name, status or tag value; use (a|b) for alternatives.',
    "On a terminal, the output is a table that also shows when each status changed and which member reported the change; 'reeve why NAME' gives details. The table omits reeve's internal tags, unless you add -detailed. Set NO_COLOR to disable colours. In a pipe or file, the output is Serf's plain columns: name, address, status, tags. As in Serf, it can omit members that have been absent since this agent started.",
  ].join('\n\n'),
  stray: 'ignored',
  builder: {
    detailed: {
      type: 'boolean',
      describe:
        'Also show protocol versions and the release of each reeve member. With --json, also show when each status changed and which members are expected back.',
    },
    ...FORMAT_FLAGS,
    name: { type: 'string', value: 'regexp', describe: 'Show only members whose name matches.' },
    role: { type: 'string', value: 'regexp', describe: 'Deprecated: use -tag role=regexp.' },
    status: {
      type: 'string',
      value: 'regexp',
      offer: ['alive', 'leaving', 'left', 'failed'],
      describe: 'Show only members whose status (alive, leaving, left, failed) matches.',
    },
    tag: {
      type: 'array',
      value: 'key=regexp',
      describe: 'Show only members whose tag matches; may be repeated.',
    },
    watch: {
      type: 'boolean',
      describe:
        'Keep the list updated. If output is piped, the whole list and an empty line are printed after each change. With JSON, each list is one line.',
    },
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    const { out, program } = context;
    const format = outputFormat(flags);
    const tagWords = [...flags.tag];
    if (flags.role !== '') {
      out.line("Deprecation warning: 'Role' has been replaced with 'Tags'");
      tagWords.push(`role=${flags.role}`);
    }
    // Request extra fields only for a terminal or with `-detailed`, because existing scripts do not expect them.
    const forPeople = format === 'text' && context.screen.interactive;
    const asked = {
      ...(flags.detailed && program !== 'serf' && { agents: true }),
      ...((flags.detailed || forPeople) && { since: true }),
      ...((forPeople || (flags.detailed && format === 'json')) && program !== 'serf' && { absent: true }),
    };
    const filter = { tags: readTags(tagWords), status: flags.status, name: flags.name, ...asked };
    const advises =
      context.screen.showsErrors && program !== 'serf' && mayAddNotes(format === 'text', context);
    const isStatusWrong = advises && (await matchesNoStatus(flags.status));
    if (isStatusWrong)
      warn(context, `-status=${flags.status} matches no status; use alive, leaving, left or failed.`);
    if (flags.watch) {
      const { watchMembers } = await import('./watch.ts');
      return watchMembers({ flags, filter, format, detailed: flags.detailed }, context);
    }
    return withAgent(context, flags, async (client) => {
      const warnings: string[] = [];
      const answer = client.membersFiltered(filter, (text) => warnings.push(text));
      const members = await explained('Error retrieving members', answer, {
        'client closed':
          'the agent closed the connection. Serf does this if a regular expression is invalid, so check the filters',
      });
      for (const text of warnings) warn(context, text);
      if (format === 'json') out.line(goJson(membersJson(members)));
      else show(members, flags.detailed, context);
      if (advises && !isStatusWrong && members.length === 0) {
        const hasPattern = filter.tags.size > 0 || flags.name !== '';
        const rule = hasPattern ? ' Each is a regular expression that must match the whole value.' : '';
        out.error(`No member matches the filters.${rule}`);
      }
      if (forPeople && members.some(({ status }) => status === 'failed')) {
        for (const line of await keptLines(client)) out.line(line);
      }
      return EXIT.ok;
    });
  },
});

async function matchesNoStatus(expression: string): Promise<boolean> {
  if (expression === '' || MEMBER_STATUSES.some((status) => status === expression)) return false;
  const { Expressions } = await import('../../../system/expressions.ts');
  try {
    return !MEMBER_STATUSES.some(new Expressions().matching(expression));
  } catch {
    // The agent reports an invalid expression.
    return false;
  }
}

/**
 * Returns a warning for each rendered file that still lists departed members. Such a file is out of date because a
 * guard prevents the file from being updated.
 */
async function keptLines(client: AgentClient): Promise<readonly string[]> {
  const held = (await knownRenderers(client)).filter(({ kept = [] }) => kept.length > 0);
  return held.map(
    ({ name, target, kept = [] }) =>
      `A guard is blocking the update of ${target}, which still lists ${listed(kept.map(printable))}; to apply the update: reeve handlers approve ${name}`,
  );
}

function show(
  members: readonly MemberInfo[],
  detailed: boolean,
  { out, screen, program }: CommandContext,
): void {
  if (!screen.interactive) {
    out.line(membersText(members, detailed, program === 'serf'));
    return;
  }
  const paint = palette(screen.colours);
  const { columns } = screen.size();
  if (members.length > 0) {
    const notes = statusNotes(members, new Date());
    const hidesInternalTags = !detailed && program !== 'serf';
    const options = { paint, width: columns, detailed, clip: false, notes, hidesInternalTags };
    for (const line of membersTable(members, options)) out.line(line);
    out.line('');
  }
  out.line(membersSummary(members, paint));
  const failed = members.find(({ status }) => status === 'failed');
  if (failed !== undefined)
    out.line(paint.dim(`For the cause and next steps: reeve why ${shellWord(failed.name)}`));
}
