import type { PreviewRecord, RenderRunRecord } from '../../../api/renderers.ts';
import { messageOf } from '../../../base/errors.ts';
import {
  type AgentClient,
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  failure,
  usageError,
  withAgent,
} from '../../command.ts';
import { type FlagValues, FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { previewText, renderersText, runText } from './text.ts';

/** A dry run found that the file would change. */
const WOULD_CHANGE = 2;

/** What goes before an error of the agent. */
const ASKING = 'Error asking the agent';

const FLAGS = {
  list: {
    type: 'boolean',
    describe: 'List the renderers of the agent and where they stand, as without a name.',
  },
  'dry-run': {
    type: 'boolean',
    describe: 'Only compare: nothing is run or changed. Exit 0 same, 2 would change, 1 error.',
  },
  diff: { type: 'boolean', describe: 'With -dry-run: show what would change.' },
  members: {
    type: 'string',
    value: 'file',
    offer: 'files',
    describe:
      "With -dry-run: take the members from a file, as 'members -format=json' prints them, and ask no agent.",
  },
  'config-file': {
    type: 'array',
    value: 'path',
    offer: 'files',
    describe: 'With -members: configuration that has the renderer.',
  },
  'config-dir': {
    type: 'array',
    value: 'path',
    offer: 'directories',
    describe: "With -members: directory of configuration files '*.json'.",
  },
  self: {
    type: 'string',
    value: 'name',
    offer: 'members',
    describe: 'With -members: the node it is rendered for. Default: node_name.',
  },
  ...FORMAT_FLAGS,
  ...RPC_FLAGS,
} as const;

/** `render`: the agent's renderers from the command line. */
export const command = defineCommand({
  command: 'render [name]',
  offers: ['renderers'],
  examples: [
    ['', 'Which files are kept, and is all well'],
    ['hosts -dry-run -diff', 'What would change now'],
    ['hosts', 'Render now, with check, reload and verify'],
    ['hosts -dry-run -diff -members m.json -config-file c.json', 'Without an agent'],
  ],
  describe: [
    'Renderers keep a file in step with the cluster: template, check, swap, reload, verify, and back again if that fails; see docs/renderers.md.',
    "Rendering runs programs and changes files, so it needs the agent's unix socket or an RPC key. A dry run does neither.",
  ].join('\n\n'),
  builder: FLAGS,
  flagsAnywhere: true,
  handler: async ({ _: args, ...flags }, context) => {
    const format = outputFormat(flags);
    const [name, ...more] = args;
    if (more.length > 0) throw usageError('Too many arguments: give the name of one renderer.');
    const print = (value: unknown, text: () => string): void => {
      const shown = format === 'json' ? goJson(value as Json) : text();
      if (shown !== '') context.out.line(shown);
    };
    const isBare = name === undefined && !flags['dry-run'] && !flags.diff && flags.members === '';
    if (flags.list || isBare) {
      if (name !== undefined) throw usageError('-list takes no name.');
      return await withAgent(context, flags, async (client) => {
        const renderers = await explained(ASKING, client.renderers());
        print({ renderers }, () => renderersText(renderers));
        return EXIT.ok;
      });
    }
    if (name === undefined) throw usageError('Give the name of a renderer, or -list.');
    if (!flags['dry-run'] && (flags.diff || flags.members !== '')) {
      throw usageError('-diff and -members go with -dry-run.');
    }
    if (flags['dry-run']) {
      const found = await previewed(name, flags, context);
      print(found, () => previewText(name, found, flags.diff));
      return found.same ? EXIT.ok : WOULD_CHANGE;
    }
    return await withAgent(context, flags, async (client) => {
      const result = await explained(ASKING, client.runRenderer(name));
      print(result, () => runText(name, result));
      return succeeded(result) ? EXIT.ok : EXIT.error;
    });
  },
});

type Flags = FlagValues<typeof FLAGS>;

async function previewed(name: string, flags: Flags, context: CommandContext): Promise<PreviewRecord> {
  if (flags.members === '') {
    return await withAgent(context, flags, (client: AgentClient) =>
      explained(ASKING, client.previewRenderer(name)),
    );
  }
  const { previewOffline } = await import('./offline.ts');
  try {
    return await previewOffline({
      name,
      members: flags.members,
      sources: [...flags['config-file'], ...flags['config-dir']],
      self: flags.self,
      env: context.env,
    });
  } catch (error) {
    throw failure(`Error rendering '${name}': ${messageOf(error)}`, error);
  }
}

function succeeded({ attempt }: RenderRunRecord): boolean {
  return attempt !== undefined && attempt.outcome !== 'failed';
}
