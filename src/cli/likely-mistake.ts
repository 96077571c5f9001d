import { listed } from '../base/format.ts';
import { shellWord } from '../base/text.ts';
import { sleep } from '../system/timers.ts';
import type { CommandContext } from './command.ts';
import type { GivenFlag } from './flags.ts';
import { printable } from './style.ts';

/** The rule for a valid command line that probably means something else. Scripts rely on it, so it is never refused. */

const COUNTDOWN_SECONDS = 10;

export interface Mistake {
  readonly problem: string;
  /** An unambiguous command line for each meaning, without the program's name. */
  readonly forms: readonly (readonly [purpose: string, words: readonly string[]])[];
  /** The hosts that the command acts on as typed. Empty if the mistake cannot hit a wrong host. */
  readonly hosts: readonly string[];
}

/** A command line as it was typed. */
export interface TypedLine {
  readonly command: string;
  readonly given: readonly GivenFlag[];
  readonly args: readonly string[];
  readonly dashesAt: number | undefined;
}

/** False if the program is invoked as `serf`, where it keeps Serf's parsing and output. */
export function givesAdvice({ program }: Pick<CommandContext, 'program'>): boolean {
  return program !== 'serf';
}

/**
 * Warns on stderr. If hosts are at stake and stderr is a terminal, also counts down. Call this function before
 * `context.interrupted`, so that Ctrl-C kills the process, which also ends a shell loop around it.
 */
export async function warnOfMistakes(
  context: CommandContext,
  ...found: readonly (Mistake | undefined)[]
): Promise<void> {
  if (!givesAdvice(context)) return;
  const { out, program, screen } = context;
  const mistakes = found.filter((mistake) => mistake !== undefined);
  for (const { problem, forms, hosts } of mistakes) {
    const effect = hosts.length === 0 ? '' : ` The command acts on ${listed(hosts)}.`;
    out.error(printable(`Warning: ${problem}.${effect}`));
    for (const [purpose, words] of forms)
      out.error(printable(`  To ${purpose}: ${program} ${shownWords(words)}`));
  }
  if (!screen.showsErrors || mistakes.every(({ hosts }) => hosts.length === 0)) return;
  out.error(`Continuing in ${COUNTDOWN_SECONDS} s. Press Ctrl-C to cancel.`);
  for (let left = COUNTDOWN_SECONDS - 1; left >= 0; left -= 1) {
    await sleep(1_000);
    if (left > 0) out.error(`${left}...`);
  }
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

/** Detects `query restart web1`: nothing selects hosts, and the last argument names one of several targets. */
export function hostAsArgument(line: TypedLine, hosts: readonly string[]): Mistake | undefined {
  const { args, given, dashesAt } = line;
  const last = args.slice(1).at(-1);
  const isExplicit = dashesAt !== undefined || given.some(({ name }) => /^(?:node|tag|service)$/.test(name));
  if (isExplicit || last === undefined || hosts.length < 2 || !hosts.includes(last)) return undefined;
  return {
    problem: `'${last}' is passed on as data and does not select that member`,
    forms: [
      [`run only on ${last}`, retyped(line, `-node=${last}`, ...args.slice(0, -1))],
      ['pass the name to every target', retyped(line, '--', ...args)],
    ],
    hosts,
  };
}
