// Decides whether a word such as `-h` or `-v` asks for information, or is a value that only looks like a flag.

import { splitLine } from './argv.ts';
import { type Command, usageError } from './command.ts';

export const HELP_ARGS = ['-h', '-help', '--help'];
export const VERSION_ARGS = ['-v', '--version'];

/**
 * Returns what the words after a command's name ask for, or undefined if they ask to run the command. A word is a
 * value if it follows `--` or a flag that needs a value, or if the command forwards it to another program.
 *
 * @throws CodedError `ERR_USAGE` if the word may be meant as an argument or as "verbose". Exit code 0 would then
 * report work that was not done, and running the command would surprise a user who asked for help.
 */
export function requestedInfo(command: Command, words: readonly string[]): 'help' | 'version' | undefined {
  const split = (part: readonly string[]) =>
    splitLine(part, command.builder, command.forwardsArguments === undefined);
  let request: 'help' | 'version' | undefined;
  for (const [at, word] of words.entries()) {
    const isVersion = VERSION_ARGS.includes(word);
    if (!isVersion && !HELP_ARGS.includes(word)) continue;
    const before = split(words.slice(0, at));
    if (before.pending !== undefined || before.isPastFlags) continue;
    const isAmbiguous = isVersion
      ? maxArguments(command) > 0
      : before.args.length < maxArguments(command) && !namesTopic(command, split(words).args);
    if (isAmbiguous) {
      throw usageError(
        `Nothing was done, because ${word} could be a flag or an argument. To pass ${word} as an argument, write -- before the arguments.`,
      );
    }
    if (isVersion && !asksOnlyForVersion(command, words)) throw misplacedVersion(word);
    request = isVersion ? 'version' : (request ?? 'help');
  }
  return request;
}

export function misplacedVersion(word: string): Error {
  return usageError(
    `Nothing was done, because ${word} prints the version and cannot be combined with this command. Remove ${word}, or use the command 'version'.`,
  );
}

/** A lone `-v` counts only for Serf's read-only commands, which are those that ignore stray arguments. */
function asksOnlyForVersion({ stray }: Command, words: readonly string[]): boolean {
  const allowed = [...HELP_ARGS, ...(stray === 'ignored' ? VERSION_ARGS : ['--version'])];
  return words.every((word) => allowed.includes(word));
}

function maxArguments({ command }: Command): number {
  return command.includes('..') ? Number.POSITIVE_INFINITY : (command.match(/[<[]/g)?.length ?? 0);
}

/**
 * True if the arguments only name what the help is about, as in `setting set -h`. An action that is followed by free
 * text does not count, because `maint on -h` could give a reason.
 */
function namesTopic(command: Command, [action, ...more]: readonly string[]): boolean {
  if (action === undefined) return true;
  const actions = command.offers?.[0];
  const isAction = Array.isArray(actions) && actions.includes(action);
  return isAction && more.length === 0 && Number.isFinite(maxArguments(command));
}
