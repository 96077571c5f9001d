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
/** Captures a redirection or a word. Any other token is an operator, a line break or an unclosed quote. */
const TOKEN = new RegExp(raw`(${REDIRECTION})|(${WORD})|[^ \t\r]`, 'gs');

/** A command can follow these words directly. */
const KEYWORDS = new Set(['!', '{', 'if', 'then', 'elif', 'else', 'while', 'until', 'do']);
/** `cd`, also at the start of an `event_handlers` entry (`user:deploy=cd`) or of a join source (`exec:cd`) */
const CD = /^(?:[^\s=]+=|exec:)?cd$/;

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
  const script = value.trim().replace(/\s+/g, (gap) => {
    const wasBreak = gaps[count++]?.includes('\n');
    return wasBreak && !gap.includes('\n') ? JOINT : gap;
  });
  return commandsOf(script).some((words) => words.some((_, at) => isCdWithJoinedArgument(words, at)));
}

/** Splits a script at its operators and line breaks, and leaves out redirections and options. */
function commandsOf(script: string): readonly (readonly Word[])[] {
  const commands: Word[][] = [[]];
  let end = 0;
  for (const { 0: text, 1: redirection, 2: word, index } of script.matchAll(TOKEN)) {
    if (redirection !== undefined || /^-(?:-|[LPe]+)$/.test(text)) continue;
    const isJoined = script.slice(end, index + text.length).includes(JOINT);
    if (word === undefined) commands.push([]);
    else commands.at(-1)?.push({ text, isJoined });
    end = index + text.length;
  }
  return commands;
}

function isCdWithJoinedArgument(words: readonly Word[], at: number): boolean {
  const [name, , second] = words.slice(at, at + 3);
  if (name === undefined || !CD.test(name.text) || second?.isJoined !== true) return false;
  // The author also meant `cd` as a command if it starts a line, as it does after `set -e`.
  return at === 0 || name.isJoined || KEYWORDS.has(words[at - 1]?.text ?? '');
}
