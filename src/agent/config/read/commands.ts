// Recognizes shell commands in a configuration file, and the damage that YAML does when it joins their lines.

import { anyOf } from '../../../base/regexp.ts';

const { raw } = String;

/** The keys whose value is a command, or a list that can contain one. */
const COMMAND_KEYS = new Set([
  'run',
  'command',
  'check',
  'reload',
  'verify',
  'rank',
  'event_handlers',
  'start_join',
  'retry_join',
  'anchors',
]);

export function holdsCommands(key: string): boolean {
  return COMMAND_KEYS.has(key.toLowerCase());
}

/** Marks a line break that YAML has turned into a space. Decoding has removed every real CR. */
const JOINT = '\r';

/** `/srv/app`, `"my app"/bin` or `$(dirname $(pwd))` */
const WORD = `(?:${anyOf(
  "'[^']*'",
  raw`"(?:[^"\\]|\\.)*"`,
  '`[^`]*`',
  raw`\$\((?:[^()]|\([^()]*\))*\)`,
  raw`\$\{[^{}]*\}`,
  raw`\\.`,
  raw`[^\s;&|()<>'"\`\\]`,
)})+`;
/** `2>/dev/null`, `> log` or `2>&1` */
const REDIRECTION = raw`\d?[<>]{1,2}&?\s*${WORD}`;
/** One line of a comment. A line that is joined to it never runs either. */
const COMMENT = raw`#[^\r\n]*`;
/** Captures a redirection or a comment, or else a word. Any other token is an operator, a line break or an unclosed quote. */
const TOKEN = new RegExp(raw`(${REDIRECTION}|${COMMENT})|(${WORD})|[^ \t\r]`, 'gs');

/** A command can follow these words directly. */
const KEYWORDS = new Set(['!', '{', 'if', 'then', 'elif', 'else', 'while', 'until', 'do']);
/** The filter of an `event_handlers` entry (`user:deploy=`), or the prefix of a join source. `MODE=` sets a variable. */
const ENTRY_PREFIX = /^(?:(?:user|query|member-|\*)[^\s=]*=|exec:)/;

interface Word {
  readonly text: string;
  /** True if YAML has joined two lines since the end of the previous word. */
  readonly isJoined: boolean;
}

/**
 * True if joining lines has given `cd` a second argument. dash ignores that argument and succeeds, so the command on
 * the second line never runs.
 *
 * @param source the lines as the file has them
 * @param value the same words after YAML has joined the lines
 */
export function joinsLineToCd(source: string, value: string): boolean {
  const gaps = source.trim().match(/\s+/g) ?? [];
  let count = 0;
  const joined = value.trim().replace(/\s+/g, (gap) => {
    const wasBreak = gaps[count++]?.includes('\n');
    return wasBreak && !gap.includes('\n') ? JOINT : gap;
  });
  const commands = commandsOf(joined.replace(ENTRY_PREFIX, ''));
  return commands.some((words) => words.some((_, at) => isCdWithJoinedArgument(words, at)));
}

/** Splits a script at its operators and line breaks, and leaves out redirections, options and comments. */
function commandsOf(script: string): readonly (readonly Word[])[] {
  const commands: Word[][] = [[]];
  let end = 0;
  for (const { 0: text, 1: ignored, 2: word, index } of script.matchAll(TOKEN)) {
    if (ignored !== undefined || /^-(?:-|[LPe]+)$/.test(text)) continue;
    const isJoined = script.slice(end, index + text.length).includes(JOINT);
    if (word === undefined) commands.push([]);
    else commands.at(-1)?.push({ text, isJoined });
    end = index + text.length;
  }
  return commands;
}

function isCdWithJoinedArgument(words: readonly Word[], at: number): boolean {
  const [name, directory, second] = words.slice(at, at + 3);
  if (name?.text !== 'cd' || directory === undefined || second?.isJoined !== true) return false;
  if (at === 0 || KEYWORDS.has(words[at - 1]?.text ?? '')) return true;
  // Here, `cd` is an argument of another command. Its author meant a command only if the line is `cd DIRECTORY`, as
  // after `set -e`, and no option or quoted operator continues it, as in the arguments of `ssh`.
  const isOwnLine = name.isJoined && !directory.isJoined && !directory.text.startsWith('-');
  return isOwnLine && !/^(?:-|['"\\][;&|])/.test(second.text) && !/;['"]?$/.test(directory.text);
}
