import { networkInterfaces } from 'node:os';
import { DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import { within } from '../../../system/timers.ts';
import { flagOf, splitLine } from '../../argv.ts';
import type { AgentClient, Command, CommandContext } from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';
import type { Flag, GivenFlag, Offer, SourceName } from '../../flags.ts';
import { completions } from '../../program.ts';
import { printable } from '../../style.ts';
import { commandsBelow, loadCommand, nameOf } from '../index.ts';
import type { Shell } from './scripts.ts';

export type Completion =
  | { readonly type: 'words'; readonly candidates: readonly Candidate[] }
  /** Tells the shell to use its own completion for file or directory names. */
  | { readonly type: 'files' | 'directories' };

const NOTHING: Completion = { type: 'words', candidates: [] };

/**
 * Returns the output for the shell's completion script: the candidates for the last word, or the directive `:files` or
 * `:directories`.
 */
export async function answerShell(
  shell: Shell,
  words: readonly string[],
  context: CommandContext,
): Promise<readonly string[]> {
  const typed = shell === 'bash' ? rejoined(words).map(unquoted) : words;
  return linesOf(await complete(typed, context, sourcesOf(context)), shell);
}

function linesOf(completion: Completion, shell: Shell): string[] {
  if (completion.type !== 'words') return [`:${completion.type}`];
  return completion.candidates.map(({ word, doc }) => {
    if (shell === 'bash' || doc === '') return word;
    // A completion menu has one line per candidate, so use only the first sentence.
    const [sentence = ''] = printable(doc).split('. ');
    return `${word}\t${sentence.replace(/\.$/, '')}`;
  });
}

/** Matches `=` and `:`, which bash passes as separate words even if they were typed inside a word. */
const BREAK = /^[=:]+$/;

/** Rejoins words that bash split in `COMP_WORDS`. For example, `-format`, `=` and `js` become `-format=js`. */
export function rejoined(words: readonly string[]): string[] {
  const joined: string[] = [];
  let joinsNext = false;
  for (const word of words) {
    const isBreak = BREAK.test(word);
    if (joined.length > 0 && (joinsNext || isBreak)) joined[joined.length - 1] += word;
    else joined.push(word);
    joinsNext = isBreak;
  }
  return joined;
}

/** Removes the quotes and backslashes that the shell would remove from a word. */
export function unquoted(word: string): string {
  return word.replace(/\\(.)|['"]/gs, '$1');
}

/**
 * Completes the last of `words`, which are the words after the program name. yargs supplies the commands and flags.
 * This function also handles leading dashes, values after an equals sign, and names such as member names.
 */
async function complete(
  words: readonly string[],
  context: CommandContext,
  sources: Sources,
): Promise<Completion> {
  const current = words.at(-1) ?? '';
  const isHelp = words[0] === 'help' && words.length > 1;
  const before = words.slice(isHelp ? 1 : 0, -1);
  const name = nameOf(before);
  const rest = before.slice(name === '' ? 0 : name.split(' ').length);
  const command = await loadCommand(name);
  if (command !== undefined) {
    return isHelp ? NOTHING : afterCommand(name, command, rest, current, context, sources);
  }
  if (rest.length > 0) return NOTHING;
  const known = new Map(commandsBelow(name));
  const path = name === '' ? [] : [name];
  // Omit the current word, because yargs does not offer a name that is already complete.
  const found = completions([...path, current.startsWith('-') ? '-' : ''], name, context);
  if (name === '' && !isHelp && !current.startsWith('-')) found.push('help');
  return beginningWith(
    current,
    found.map((word) => ({ word, doc: known.get(word) ?? '' })),
  );
}

async function afterCommand(
  name: string,
  command: Command,
  before: readonly string[],
  current: string,
  context: CommandContext,
  sources: Sources,
): Promise<Completion> {
  const { builder, offers = [], flagsAnywhere = false } = command;
  const { given, args, pending, isPastFlags } = splitLine(before, builder, flagsAnywhere);
  const offered = (offer: Offer | undefined, typed: string, start = '') =>
    valuesOf(offer, typed, start, (source) => sources[source](given));
  if (pending !== undefined) return offered(offerOf(builder[pending]), current);
  const { dashes, name: flag, value } = flagOf(current);
  if (dashes !== '' && !isPastFlags && value !== undefined) {
    return offered(offerOf(builder[flag]), value, `${dashes}${flag}=`);
  }
  const isRepeated = /\.\.[>\]]$/.test(command.command);
  const argument = offers[args.length] ?? (isRepeated ? offers.at(-1) : undefined);
  if (dashes === '' && argument !== undefined) return offered(argument, current);
  // Offer flags if a dash was typed, or if the word is empty and there is no argument to suggest.
  if (isPastFlags || (dashes === '' && current !== '')) return NOTHING;
  const used = given
    .filter((givenFlag) => builder[givenFlag.name]?.type !== 'array')
    .map((givenFlag) => `--${givenFlag.name}`);
  const found = completions([...name.split(' '), ...used, '--'], name, context, command);
  const flags = found.map((word) => {
    const bare = word.replace(/^-+/, '');
    return { word: (dashes || '-') + bare, doc: builder[bare]?.describe ?? '' };
  });
  return beginningWith(current, flags);
}

function offerOf(flag: Flag | undefined): Offer | undefined {
  return flag?.type === 'boolean' ? ['true', 'false'] : flag?.offer;
}

async function valuesOf(
  offer: Offer | undefined,
  typed: string,
  start: string,
  lookUp: (source: SourceName) => Promise<readonly Candidate[]>,
): Promise<Completion> {
  if (offer === undefined) return NOTHING;
  if (offer === 'files' || offer === 'directories') return { type: offer };
  if (typeof offer !== 'string') {
    return beginningWith(
      typed,
      offer.map((word) => ({ word, doc: '' })),
      start,
    );
  }
  // A word with a dot or slash is the path of the user's own recipe directory.
  if (offer === 'recipes' && /[./]/.test(typed)) return { type: 'directories' };
  return beginningWith(typed, await lookUp(offer), start);
}

/** Returns the candidates that start with `typed`. Prepends `start` to each returned candidate. */
function beginningWith(typed: string, candidates: readonly Candidate[], start = ''): Completion {
  const fitting = candidates.filter(({ word }) => word.startsWith(typed));
  return { type: 'words', candidates: fitting.map(({ word, doc }) => ({ word: start + word, doc })) };
}

export interface Candidate {
  readonly word: string;
  readonly doc: string;
}

export type Sources = Readonly<
  Record<SourceName, (given: readonly GivenFlag[]) => Promise<readonly Candidate[]>>
>;

const ANSWER_MS = 500;
/**
 * Matches names that are safe to offer as completions. Peers choose their own names, so a name may contain shell
 * metacharacters.
 */
const SAFE = /^[A-Za-z0-9_.@+][A-Za-z0-9_.@+-]*$/;

/**
 * Looks up names in the configuration directory, in the package, or on an agent. The agent is selected by the flags
 * that the user has typed so far.
 */
function sourcesOf(context: CommandContext): Sources {
  return {
    interfaces: async () => Object.keys(networkInterfaces()).map((word) => ({ word, doc: '' })),
    installed: async (given) => {
      const { installedIn } = await import('../../../recipes/record.ts');
      const directory = given.find(({ name }) => name === 'config-dir')?.value ?? DEFAULT_CONFIG_DIR;
      return installedIn(directory).map(({ name, target }) => ({ word: name, doc: target }));
    },
    jobs: (given) =>
      asked(given, context, async (client) => {
        const { jobs, runs } = await client.call('jobs');
        const names = new Set([...jobs.map(({ name }) => name), ...runs.map(({ job }) => job)]);
        return [...names].map((word) => ({ word, doc: '' }));
      }),
    members: (given) =>
      asked(given, context, async (client) =>
        (await client.members()).map(({ name, status }) => ({ word: name, doc: status })),
      ),
    recipes: async () => {
      const { findRecipe, recipeNames } = await import('../../../recipes/find.ts');
      const folder = recipeDirectory();
      return recipeNames(folder).map((word) => ({ word, doc: findRecipe(folder, word).summary }));
    },
    renderers: (given) =>
      asked(given, context, async (client) =>
        (await client.renderers()).map(({ name }) => ({ word: name, doc: '' })),
      ),
    runs: (given) =>
      asked(given, context, async (client) =>
        (await client.call('jobs')).runs.map(({ id, job, state }) => ({ word: id, doc: `${job}: ${state}` })),
      ),
    services: (given) =>
      asked(given, context, async (client) =>
        (await client.call('services', { brief: true })).services.map(({ name }) => ({
          word: name,
          doc: '',
        })),
      ),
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
