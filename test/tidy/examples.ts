import { readConfig } from '../../src/agent/config/read/decode.ts';
import { syntaxOf } from '../../src/agent/config/read/syntax.ts';
import { CONFIG_TABLE } from '../../src/agent/config/table/table.ts';
import { parseFlags, splitLine, yargsArgs } from '../../src/cli/argv.ts';
import { loadCommand, nameOf } from '../../src/cli/commands/index.ts';
import type { Text } from './citations.ts';

/** A code example in the documentation that a reader may copy. */
interface Example {
  /** The file and line, such as `README.md:12`. */
  readonly place: string;
  /** The language of a fenced code block. It is empty for inline code. */
  readonly language: string;
  readonly text: string;
}

/** Returns the fenced code blocks and the inline code of a page. */
export function examplesOf({ path, text }: Text): readonly Example[] {
  const found = [...text.matchAll(/^```(\w*)\n([\s\S]*?)^```$|`([^`\n]+)`/gm)];
  return found.map(({ index, 1: language = '', 2: block, 3: words }) => ({
    place: `${path}:${text.slice(0, index).split('\n').length}`,
    language: block === undefined ? '' : language,
    text: block ?? words ?? '',
  }));
}

/** Matches where a command can begin: at the start of a line, after a shell operator, or after a prefix such as `sudo`. */
const BEGINS = String.raw`(?:^\s*(?:\$ )?|[;&|(]\s*|\b(?:sudo(?: -u \w+)?|(?<!docker )exec|docker (?:compose )?exec \w+|then|do) |-a ')`;
const CALL = new RegExp(`${BEGINS}reeve(?= |$)`, 'gm');

/** Returns the arguments of each `reeve` invocation, split as a shell would split them. */
export function callsIn({ text }: Example): readonly (readonly string[])[] {
  const lines = text.replace(/\\\n\s*/g, '');
  return [...lines.matchAll(CALL)].map(({ index, 0: begin }) => {
    const [rest = ''] = lines.slice(index + begin.length).split('\n', 1);
    const words = rest.match(/(?:"[^"]*"|'[^']*'|\$\([^)]*\)|[^\s"';&|<>()])+|[;&|<>()#]/g) ?? [];
    const end = words.findIndex((word) => /^[;&|<>()#]$/.test(word));
    return words.slice(0, end < 0 ? undefined : end).map((word) => word.replace(/["']/g, ''));
  });
}

/** Returns an error message if the invocation uses an unknown command or flag. */
export async function mistakeIn(words: readonly string[]): Promise<string | undefined> {
  const name = nameOf(words);
  if (/^(?:<|…|help$|-|\d|$)/.test(words[0] ?? '')) return undefined;
  const command = await loadCommand(name);
  if (command === undefined)
    return words.length === 1 && name !== '' ? undefined : `no command '${words.join(' ')}'`;
  const rest = words.slice(name.split(' ').length).filter((word) => word !== '…');
  if (rest.some((word) => /^--?h(?:elp)?$/.test(word))) return undefined;
  const { builder, flagsAnywhere = false } = command;
  const ready = yargsArgs(splitLine(rest, builder, flagsAnywhere), builder);
  return parseFlags(ready, builder) === undefined ? `'${name}' does not take '${rest.join(' ')}'` : undefined;
}

/** Returns the error that an agent would report for a configuration example. Ignores other examples. */
export async function configMistake({ language, text }: Example): Promise<string | undefined> {
  if (!/^(?:jsonc?|yaml)$/.test(language) || !/^[\s{]*["\w]/.test(text)) return undefined;
  const path = language === 'yaml' ? 'c.yaml' : 'c.json';
  const [, first = ''] = /(\w+)"?:/.exec(text) ?? [];
  if (!Object.hasOwn(CONFIG_TABLE, first.toLowerCase())) return undefined;
  const read = readConfig(CONFIG_TABLE, path, text, await syntaxOf(path, text));
  return 'error' in read ? read.error.message : undefined;
}
