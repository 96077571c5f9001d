// Looks up the names that completion offers: in the configuration directory, in the package, or on an agent.

import { networkInterfaces } from 'node:os';
import { shortNames } from '../../../api/handlers.ts';
import { isInternalTag } from '../../../api/services.ts';
import { tryOr } from '../../../base/try-or.ts';
import { DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import { within } from '../../../system/timers.ts';
import type { AgentClient, CommandContext } from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';
import type { GivenFlag, SourceName } from '../../flags.ts';

export interface Candidate {
  readonly word: string;
  readonly doc: string;
}

/** What the user has typed before the current word. Its flags select the agent. */
export interface TypedLine {
  readonly given: readonly GivenFlag[];
  readonly args: readonly string[];
}

export type Sources = Readonly<Record<SourceName, (line: TypedLine) => Promise<readonly Candidate[]>>>;

const ANSWER_MS = 500;
const MAX_HISTORY_ENTRIES = 200;
/** Peers choose their own names and tags, so a word may contain shell metacharacters. */
const SAFE = /^[A-Za-z0-9_.@+][A-Za-z0-9_.@+=,-]*$/;

const plain = (words: Iterable<string>): Candidate[] =>
  [...new Set(words)].map((word) => ({ word, doc: '' }));

/** The sources that ask the agent. */
const AGENT_SOURCES = {
  duties: async (client) => plain((await client.call('duties')).duties.map(({ name }) => name)),
  events: async (client) => {
    const { entries } = await client.call('history', { types: ['event'], limit: MAX_HISTORY_ENTRIES });
    // This request needs full access.
    const { names } = await client.call('event-names').catch(() => ({ names: [] }));
    return plain([...names, ...entries.flatMap(({ name }) => name ?? [])]);
  },
  handlers: async (client) => plain(shortNames(await client.call('handlers'))),
  jobs: async (client) => {
    const { jobs, runs } = await client.call('jobs');
    return plain([...jobs.map(({ name }) => name), ...runs.map(({ job }) => job)]);
  },
  members: async (client) =>
    (await client.members()).map(({ name, status }) => ({ word: name, doc: status })),
  renderers: async (client) => plain((await client.renderers()).map(({ name }) => name)),
  runs: async (client) =>
    (await client.call('jobs')).runs.map(({ id, job, state }) => ({ word: id, doc: `${job}: ${state}` })),
  services: async (client) =>
    plain((await client.call('services', { brief: true })).services.map(({ name }) => name)),
  tags: async (client) => plain((await userTags(client)).map(([key, value]) => `${key}=${value}`)),
  'tag-keys': async (client) => plain((await userTags(client)).map(([key]) => key)),
} satisfies Partial<Record<SourceName, (client: AgentClient) => Promise<readonly Candidate[]>>>;

async function userTags(client: AgentClient): Promise<(readonly [key: string, value: string])[]> {
  return (await client.members()).flatMap(({ tags }) => [...tags].filter(([key]) => !isInternalTag(key)));
}

export function sourcesOf(context: CommandContext): Sources {
  const fromAgent = Object.entries(AGENT_SOURCES).map(([name, ask]) => [
    name,
    ({ given }: TypedLine) => asked(given, context, ask),
  ]);
  return {
    ...(Object.fromEntries(fromAgent) as Pick<Sources, keyof typeof AGENT_SOURCES>),
    interfaces: async () => plain(Object.keys(networkInterfaces())),
    installed: async ({ given }) => {
      const { installedIn } = await import('../../../recipes/record.ts');
      const directory = given.find(({ name }) => name === 'config-dir')?.value ?? DEFAULT_CONFIG_DIR;
      return installedIn(directory).map(({ name, target }) => ({ word: name, doc: target }));
    },
    recipes: async () => {
      const { findRecipe, recipeNames } = await import('../../../recipes/find.ts');
      const folder = recipeDirectory();
      return recipeNames(folder).map((word) => ({ word, doc: findRecipe(folder, word).summary }));
    },
    'recipe-options': async ({ args: [recipe = ''] }) => {
      const { findRecipe } = await import('../../../recipes/find.ts');
      const options = tryOr(() => [...findRecipe(recipeDirectory(), recipe).options], []);
      return options.map(([name, { what }]) => ({ word: `${name}=`, doc: what }));
    },
  };
}

async function asked(
  given: readonly GivenFlag[],
  context: CommandContext,
  ask: (client: AgentClient) => Promise<readonly Candidate[]>,
): Promise<readonly Candidate[]> {
  const last = (flag: string): string => given.find(({ name }) => name === flag)?.value ?? '';
  const rpc = { 'rpc-addr': last('rpc-addr'), 'rpc-auth': last('rpc-auth') };
  const answer = context.connect(rpc).then(ask);
  const all = (await within(ANSWER_MS, answer).catch(() => [])) ?? [];
  return all.filter(({ word }) => SAFE.test(word));
}
