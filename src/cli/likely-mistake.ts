// The rule for a valid command line that probably means something else. Scripts rely on it, so it is refused only
// if neither meaning is safe to assume.

import { listed } from '../base/format.ts';
import { isSerf, warn } from '../base/message.ts';
import { shellWord } from '../base/text.ts';
import type { MemberInfo } from '../events/event.ts';
import { sleep } from '../system/timers.ts';
import { type CommandContext, EXIT } from './command.ts';
import { type GivenFlag, RPC_FLAGS } from './flags.ts';
import { printable } from './style.ts';

const COUNTDOWN_SECONDS = 10;

export interface Mistake {
  readonly problem: string;
  /** An unambiguous command line for each meaning, without the program's name. */
  readonly forms: readonly (readonly [purpose: string, words: readonly string[]])[];
  /** The hosts that the command acts on as typed. Empty if a wrong host is unlikely, which skips the countdown. */
  readonly hosts: readonly string[];
}

/** A command line as it was typed. */
export interface TypedLine {
  readonly command: string;
  readonly given: readonly GivenFlag[];
  readonly args: readonly string[];
  readonly dashesAt: number | undefined;
}

/** False as `serf`, and in a handler, whose standard input is always a pipe, and whose stderr may become a query's response. */
export function isOperatorCall(context: Pick<CommandContext, 'program' | 'env'>): boolean {
  return !isSerf(context) && context.env['SERF_EVENT'] === undefined;
}

/** False if the command prints JSON to a terminal, because a program may then parse everything on it (`ssh -t`). */
export function mayAddNotes(isText: boolean, { screen }: Pick<CommandContext, 'screen'>): boolean {
  return isText || !screen.interactive;
}

/**
 * Warns on stderr. If hosts are at stake and stderr is a terminal, also counts down. Call this function before
 * `context.interrupted`, so that Ctrl-C kills the process, which also ends a shell loop around it.
 */
export async function warnOfMistakes(
  context: CommandContext,
  ...found: readonly (Mistake | undefined)[]
): Promise<void> {
  if (isSerf(context)) return;
  const { out, screen } = context;
  const mistakes = found.filter((mistake) => mistake !== undefined);
  for (const { problem, forms, hosts } of mistakes) {
    const effect = hosts.length === 0 ? '' : ` The command acts on ${listed(hosts)}.`;
    warn(context, `${problem}.${effect}`);
    showForms(context, forms);
  }
  if (!screen.showsErrors || mistakes.every(({ hosts }) => hosts.length === 0)) return;
  out.error(`Continuing in ${COUNTDOWN_SECONDS} s. Press Ctrl-C to cancel.`);
  for (let left = COUNTDOWN_SECONDS - 1; left >= 0; left -= 1) {
    await sleep(1_000);
    if (left > 0) out.error(`${left}...`);
  }
}

/** Reports that the command does nothing, and returns its exit code. */
export function refuseMistake(context: CommandContext, { problem, forms }: Omit<Mistake, 'hosts'>): number {
  context.out.error(printable(`Error: ${problem}. Nothing was sent.`));
  showForms(context, forms);
  return EXIT.error;
}

function showForms({ out, program }: CommandContext, forms: Mistake['forms']): void {
  for (const [purpose, words] of forms)
    out.error(printable(`  To ${purpose}: ${program} ${shownWords(words)}`));
}

/** Quotes words for the user to copy. Keys are hidden, because stderr often goes to a log. */
export function shownWords(words: readonly string[]): string {
  const takesKey = (flag = ''): boolean => /^--?(?:rpc-auth|encrypt|install|use|remove)$/.test(flag);
  const hidden = words.map((word, at) => {
    if (takesKey(words[at - 1])) return 'KEY';
    return takesKey(word.split('=')[0]) ? word.replace(/=.*/s, '=KEY') : word;
  });
  return hidden.map(shellWord).join(' ');
}

/** Returns the command and its flags as typed, followed by `rest`. */
export function retyped({ command, given }: TypedLine, ...rest: readonly string[]): string[] {
  return [...command.split(' '), ...given.map(({ name, value }) => `-${name}=${value}`), ...rest];
}

/** Returns the command with a flag that selects hosts. An event has no such flag, so it becomes a query. */
function selecting(line: TypedLine, which: string, ...rest: readonly string[]): Mistake['forms'][number] {
  if (line.command !== 'event') return [`run only on ${which}`, retyped(line, ...rest)];
  const query = { ...line, command: 'query', given: line.given.filter(({ name }) => name in RPC_FLAGS) };
  return [`run only on ${which}, which needs a query handler`, retyped(query, ...rest)];
}

/** True if the line has arguments after the name, and neither `--` nor a flag that selects hosts. */
export function mayMeanHosts({ args, given, dashesAt }: TypedLine): boolean {
  return (
    args.length > 1 &&
    dashesAt === undefined &&
    !given.some(({ name }) => /^(?:node|tag|service)$/.test(name))
  );
}

/** Detects `query restart web1` and `query web1 restart`: an argument names one of several targets. */
export function hostAsArgument(line: TypedLine, hosts: readonly string[]): Mistake | undefined {
  const { args } = line;
  // A job's name has been checked against the targets' jobs, and a word after an option is probably its value.
  const isCandidate = (place: number): boolean =>
    line.command !== 'job run' || place === args.length - 1 || args[place - 1]?.startsWith('-') === false;
  const isHost = (word: string, place: number): boolean => isCandidate(place) && hosts.includes(word);
  const at = args.findLastIndex(isHost);
  if (!mayMeanHosts(line) || at < 0 || hosts.length < 2) return undefined;
  const host = args[at] ?? '';
  const isMeant = (word: string, place: number): boolean =>
    place === at || (place > 0 && isHost(word, place));
  const meant = args.filter(isMeant);
  const role = at === 0 ? `the name of the ${line.command}` : 'passed on as data';
  return {
    problem: `'${host}' is ${role} and does not select that member`,
    forms: [
      selecting(
        line,
        listed(meant),
        ...meant.map((each) => `-node=${each}`),
        ...args.filter((word, place) => !isMeant(word, place)),
      ),
      ['pass the name to every target', retyped(line, '--', ...args)],
    ],
    // An event such as `backup-done db1` usually reports something about that member.
    hosts: line.command === 'event' && at > 0 ? [] : hosts,
  };
}

/** Detects `query restart env=prod`: the payload is a tag that only some of the targets have. */
export function tagAsPayload(line: TypedLine, targets: readonly MemberInfo[]): Mistake | undefined {
  if (!mayMeanHosts(line)) return undefined;
  const [name = '', payload = ''] = line.args;
  const [, key, value] = /^([^=]+)=([\w.-]+)$/.exec(payload) ?? [];
  const tagged = targets.filter(({ tags }) => key !== undefined && tags.get(key) === value);
  if (tagged.length === 0 || tagged.length === targets.length) return undefined;
  return {
    problem: `'${payload}' is passed on as data and does not select members`,
    forms: [
      selecting(line, 'members with this tag', `-tag=${key}=^${value?.replaceAll('.', '[.]')}$`, name),
      ['send it to every target', retyped(line, '--', name, payload)],
    ],
    hosts: targets.map((member) => member.name),
  };
}
