import { flagOf, splitLine } from '../../argv.ts';
import type { Command, CommandContext } from '../../command.ts';
import type { Flag, Offer, SourceName } from '../../flags.ts';
import { completions } from '../../program.ts';
import { printable } from '../../style.ts';
import { commandsBelow, loadCommand, nameOf } from '../index.ts';
import type { Shell } from './scripts.ts';
import { type Candidate, type Sources, sourcesOf } from './sources.ts';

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
    valuesOf(offer, typed, start, (source) => sources[source]({ given, args }));
  if (pending !== undefined) return offered(offerOf(builder[pending]), current);
  const { dashes, name: flag, value } = flagOf(current);
  if (dashes !== '' && !isPastFlags && value !== undefined) {
    return offered(offerOf(builder[flag]), value, `${dashes}${flag}=`);
  }
  const isRepeated = /\.\.[>\]]$/.test(command.command);
  const declared = offers[args.length] ?? (isRepeated ? offers.at(-1) : undefined);
  const argument = typeof declared === 'function' ? declared(args, given) : declared;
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

/** The completions of all flags with this placeholder. */
const OFFERS_BY_VALUE: Readonly<Record<string, Offer>> = {
  'key=regexp': 'tags',
  'key=value': 'tags',
  'option=value': 'recipe-options',
};

function offerOf(flag: Flag | undefined): Offer | undefined {
  if (flag?.type === 'boolean') return ['true', 'false'];
  return flag?.offer ?? OFFERS_BY_VALUE[flag?.value ?? ''];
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
