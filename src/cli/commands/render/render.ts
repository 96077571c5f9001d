import type { PreviewRecord, RenderRunRecord } from '../../../api/renderers.ts';
import { messageOf } from '../../../base/errors.ts';
import { readPairs } from '../../../base/go-values.ts';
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
import { wrapWidth } from '../../layout.ts';
import { knownProblems } from './known.ts';
import { runAfterStartup } from './startup-hold.ts';
import { noRenderersText, previewText, renderersText, runText } from './text.ts';

/** A dry run exits with this code if a real run would change the file. */
const WOULD_CHANGE = 2;

/** Prefix for errors returned by the agent. */
const ASKING = 'Error querying agent';

const FLAGS = {
  list: {
    type: 'boolean',
    describe: "List the agent's renderers and their status. This is the default if no renderer is named.",
  },
  'dry-run': {
    type: 'boolean',
    describe:
      'Compare the rendered output with the current file. No commands are run and no files are written. Exit codes: 0 unchanged, 2 would change, 1 error.',
  },
  diff: { type: 'boolean', describe: 'With -dry-run: show what would change.' },
  members: {
    type: 'string',
    value: 'file',
    offer: 'files',
    describe:
      "With -dry-run: read the members from this file instead of from an agent. Create the file with 'members -format=json'.",
  },
  services: {
    type: 'string',
    value: 'file',
    offer: 'files',
    describe:
      "With -members: read the service instances from this file. Create the file with 'services -json'.",
  },
  setting: {
    type: 'array',
    value: 'key=value',
    offer: [],
    describe:
      'With -members: a cluster setting that the template receives. Repeat the flag for each setting.',
  },
  'config-file': {
    type: 'array',
    value: 'path',
    offer: 'files',
    describe: 'With -members: configuration file that defines the renderer.',
  },
  'config-dir': {
    type: 'array',
    value: 'path',
    offer: 'directories',
    describe: 'With -members: directory of configuration files.',
  },
  self: {
    type: 'string',
    value: 'name',
    offer: 'members',
    describe: 'With -members: the node to render for. Default: node_name.',
  },
  ...FORMAT_FLAGS,
  ...RPC_FLAGS,
} as const;

export const command = defineCommand({
  command: 'render [name]',
  offers: ['renderers'],
  examples: [
    ['', 'List renderers and their status'],
    ['hosts -dry-run -diff', 'Show what would change'],
    ['hosts', 'Render now, then run the check, reload and verify steps'],
    ['hosts -dry-run -diff -members m.json -config-file c.json', 'Preview without an agent'],
  ],
  describe: [
    'Lists, previews or runs renderers. A renderer keeps a file in sync with cluster membership. On each update, the renderer fills in a template, checks the result, replaces the file, reloads the service and verifies the service. If the reload or the verification fails, the change is rolled back. See docs/renderers.md.',
    'If a starting agent is still waiting for its cluster, a run waits up to 30 s for that hold to end, and exits with 1 if it does not. Other holds, and calls from scripts that the agent runs, return at once.',
    'Without -members, the command requires full access to the agent. A dry run does not run programs or change files.',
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
    if (flags.services !== '' && flags.members === '') throw usageError('-services requires -members.');
    if (flags.setting.length > 0 && flags.members === '') throw usageError('-setting requires -members.');
    const isBare = name === undefined && !flags['dry-run'] && !flags.diff && flags.members === '';
    if (flags.list || isBare) {
      if (name !== undefined) throw usageError('-list takes no name.');
      return await withAgent(context, flags, async (client) => {
        const renderers = await explained(ASKING, client.renderers());
        const width = wrapWidth(context.screen);
        const text =
          renderers.length > 0
            ? renderersText(renderers, width)
            : noRenderersText(await knownProblems(client), width);
        print({ renderers }, () => text);
        return EXIT.ok;
      });
    }
    if (name === undefined) throw usageError('Give the name of a renderer, or -list.');
    if (!flags['dry-run'] && (flags.diff || flags.members !== '')) {
      throw usageError('-diff and -members require -dry-run.');
    }
    if (flags['dry-run']) {
      const found = await previewed(name, flags, context);
      print(found, () => previewText(name, found, flags.diff));
      return found.same ? EXIT.ok : WOULD_CHANGE;
    }
    return await withAgent(context, flags, async (client) => {
      const result = await explained(ASKING, runAfterStartup(name, client, context));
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
  const settings = readPairs(flags.setting, (word) => usageError(`-setting takes key=value, not '${word}'.`));
  const { previewOffline } = await import('./offline.ts');
  try {
    return await previewOffline({
      name,
      members: flags.members,
      services: flags.services,
      settings,
      sources: [...flags['config-file'], ...flags['config-dir']],
      self: flags.self,
      env: context.env,
    });
  } catch (error) {
    throw failure(`Error rendering '${name}': ${messageOf(error)}`, error);
  }
}

/** A hold counts as a failure, unless it affects only single services. */
function succeeded({ attempt, holds }: RenderRunRecord): boolean {
  return (
    attempt !== undefined &&
    attempt.outcome !== 'failed' &&
    holds.every(({ service }) => service !== undefined)
  );
}
