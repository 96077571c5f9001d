import { type ParseArgsConfig, parseArgs } from 'node:util';
import { messageOf } from '../../src/base/errors.ts';

/** Argument parsing for the development tools. Errors are printed as one line, without a stack trace. */

type Options = NonNullable<ParseArgsConfig['options']>;
type Parsed<O extends Options> = ReturnType<
  typeof parseArgs<{ readonly options: O; readonly allowPositionals: true }>
>;

/**
 * Parses the command line with `node:util`. `--help` prints `usage` and exits with 0; invalid arguments exit with 2.
 *
 * @param args whether positional arguments are allowed
 */
export function readArguments<const O extends Options>(usage: string, options: O, args = false): Parsed<O> {
  const asked = process.argv.slice(2);
  if (asked.includes('--help') || asked.includes('-h')) {
    process.stdout.write(`${usage}\n`);
    process.exit(0);
  }
  try {
    return parseArgs({ options, allowPositionals: args }) as Parsed<O>;
  } catch (error) {
    // The rest of Node's message is advice for programmers.
    return exitWithUsage(usage, messageOf(error).split('. ')[0] ?? '');
  }
}

/** Parses an integer of at least `min`, or exits with 2. */
export function wholeNumber(usage: string, option: string, text: string, min: number): number {
  const value = Number(text);
  if (text.trim() !== '' && Number.isSafeInteger(value) && value >= min) return value;
  return exitWithUsage(usage, `--${option} is a whole number from ${min} on, not '${text}'`);
}

/** Prints the error and the usage, and exits with 2. */
export function exitWithUsage(usage: string, why: string): never {
  process.stderr.write(`${why}\n\n${usage}\n`);
  process.exit(2);
}
