import { shellWord } from '../../../base/text.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { listed } from '../../../history/format.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  readTags,
  withAgent,
} from '../../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { palette, printable } from '../../style.ts';
import { knownRenderers } from '../render/known.ts';
import { membersJson, membersSummary, membersTable, membersText, statusNotes } from './table.ts';

/** `members` (agent.md 15.3): the output scripts parse most; a terminal gets a table instead. */
export const command = defineCommand({
  command: 'members',
  examples: [
    ['', 'Everyone: name, address, status, tags'],
    ['-status=failed', 'Who is missing'],
    ['-tag role=web -status=alive', 'The live web servers'],
    ['--watch', 'And how that changes, until ctrl-C'],
    ['--json', 'The same for programs'],
  ],
  describe: [
    'Lists the members of the cluster, those that failed or left included. Filters are regular expressions that must match the whole value; write (a|b) for alternatives.',
    'A terminal shows a table, in colours unless NO_COLOR is set, with since when and by whose word members are as they are; reeve why NAME tells more. A pipe or file gets plain columns, as from Serf: name, address, status, tags.',
  ].join('\n\n'),
  stray: 'ignored',
  builder: {
    detailed: {
      type: 'boolean',
      describe:
        'Also show protocol versions, and the release of members that run this program; with --json also since when each has its status.',
    },
    ...FORMAT_FLAGS,
    name: { type: 'string', value: 'regexp', describe: 'Only members whose name matches.' },
    role: { type: 'string', value: 'regexp', describe: 'Deprecated: use -tag role=regexp.' },
    status: {
      type: 'string',
      value: 'regexp',
      offer: ['alive', 'leaving', 'left', 'failed'],
      describe: 'Only members whose status (alive, leaving, left, failed) matches.',
    },
    tag: { type: 'array', value: 'key=regexp', describe: 'Only members whose tag matches; may be repeated.' },
    watch: {
      type: 'boolean',
      describe:
        'Keep showing the list as it changes. Into a pipe: the whole list after each change, followed by an empty line, or one line of JSON each.',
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
    // Where programs read, only what they ask for: old ones know nothing else, and those made for Serf not even that.
    const forPeople = format === 'text' && context.screen.interactive;
    const asked = {
      ...(flags.detailed && program !== 'serf' && { agents: true }),
      ...((flags.detailed || forPeople) && { since: true }),
    };
    const filter = { tags: readTags(tagWords), status: flags.status, name: flags.name, ...asked };
    if (flags.watch) {
      const { watchMembers } = await import('./watch.ts');
      return watchMembers({ flags, filter, format, detailed: flags.detailed }, context);
    }
    return withAgent(context, flags, async (client) => {
      const warnings: string[] = [];
      const answer = client.membersFiltered(filter, (text) => warnings.push(text));
      const members = await explained('Error retrieving members', answer, {
        'client closed':
          'the agent hung up, as Serf does on an invalid regular expression: check the filters',
      });
      for (const text of warnings) out.error(`Warning: ${text}`);
      if (format === 'json') out.line(goJson(membersJson(members)));
      else show(members, flags.detailed, context);
      if (forPeople && members.some(({ status }) => status === 'failed')) {
        for (const line of await keptLines(client)) out.line(line);
      }
      return EXIT.ok;
    });
  },
});

/** Files of this host that still have members that are gone. */
async function keptLines(client: AgentClient): Promise<readonly string[]> {
  const held = (await knownRenderers(client)).filter(({ kept = [] }) => kept.length > 0);
  return held.map(
    ({ name, target, kept = [] }) =>
      `${target} is held, and still lists ${listed(kept.map(printable))}; to let it follow: reeve handlers approve ${name}`,
  );
}

function show(members: readonly MemberInfo[], detailed: boolean, { out, screen }: CommandContext): void {
  if (!screen.interactive) {
    out.line(membersText(members, detailed));
    return;
  }
  const paint = palette(screen.colours);
  const { columns } = screen.size();
  if (members.length > 0) {
    const notes = statusNotes(members, new Date());
    const options = { paint, width: columns, detailed, clip: false, notes };
    for (const line of membersTable(members, options)) out.line(line);
    out.line('');
  }
  out.line(membersSummary(members, paint));
  const failed = members.find(({ status }) => status === 'failed');
  if (failed !== undefined) out.line(paint.dim(`Why, and what to do: reeve why ${shellWord(failed.name)}`));
}
