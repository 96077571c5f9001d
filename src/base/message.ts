// The layout of errors and warnings: the problem with its consequence, and then each fix. See CONTRIBUTING.md.

import { CodedError, messageOf } from './errors.ts';
import { printable } from './terminal-escape.ts';

/** Each part is a sentence. A fix ends with its command, if it has one: `To start it, run 'reeve run'.` */
export type Message = readonly [problem: string, ...fixes: readonly string[]];

/** The facts about a command's caller that select the layout. */
export interface Reader {
  readonly program: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly screen: { readonly interactive: boolean; readonly showsErrors: boolean };
  readonly out: { line(text: string): void; error(text: string): void };
}

/** An error with fixes. Its `message` is one line, or else `piped`, which has Serf's words for scripts. */
export class FixableError extends CodedError {
  readonly parts: Message;

  constructor(code: string, parts: Message, options?: { readonly piped?: string; readonly cause?: unknown }) {
    super(code, options?.piped ?? parts.join(' '), options);
    this.parts = parts;
  }
}

/** Like `failure`, for an error with fixes. */
export function fixable(...parts: Message): FixableError {
  return new FixableError('ERR_COMMAND', parts);
}

/** True if the program is invoked as `serf`, where it keeps Serf's parsing, output and behaviour. */
export function isSerf({ program }: Pick<Reader, 'program'>): boolean {
  return program === 'serf';
}

/** True if a person reads the stream, and so gets the layout and reeve's own words. */
export function isForPerson(reader: Reader, stream: 'stdout' | 'stderr' = 'stderr'): boolean {
  const { screen, env } = reader;
  const isTerminal = screen.showsErrors && (stream === 'stderr' || screen.interactive);
  return isTerminal && env['TERM'] !== 'dumb' && !isSerf(reader);
}

/** Puts each fix on a line of its own for a person. Others get one line, because a failed handler shows only its last line. */
export function layOut([problem, ...fixes]: Message, hasLayout: boolean): string {
  return hasLayout ? [problem, ...fixes.map(fixLine)].join('\n') : [problem, ...fixes].join(' ');
}

/** Indents a fix, and removes the quotes from its final command, so that the command can be copied. */
export function fixLine(fix: string): string {
  const unquoted = fix.replace(/\b(run|see) '([^']+)'\.?$/i, '$1: $2');
  return `  ${unquoted.replace(/^((?:to|for) [^:]*), run:/i, '$1:')}`;
}

/** Returns the prefix that a suggested command needs if this command runs through sudo or npx. */
export function sudoOf({ env }: Reader): string {
  if (env['SUDO_USER'] && env['USER'] === 'root') return 'sudo ';
  return env['npm_command'] === 'exec' ? 'npx ' : '';
}

/** Splits a warning from the RPC port, where it is one line. */
export function partsOf(line: string): Message {
  const [problem = '', ...fixes] = line.split(/(?<=\.) (?=To )/);
  return [problem, ...fixes];
}

/** Drops Serf's words from an error whose message will become part of another of reeve's messages. */
export function inOwnWords(error: unknown): unknown {
  return error instanceof FixableError
    ? new FixableError(error.code, error.parts, { cause: error.cause })
    : error;
}

export function errorText(error: unknown, hasLayout: boolean, label = 'Error: '): string {
  if (!hasLayout || !(error instanceof FixableError)) return messageOf(error);
  const text = layOut(error.parts, true);
  return text.startsWith('Error ') ? text : label + uncapitalized(text);
}

export const WARNING_LABEL = 'Warning: ';

export function warn(reader: Reader, ...[problem, ...fixes]: Message): void {
  reader.out.error(layOut([warningLine(printable(problem)), ...fixes.map(printable)], isForPerson(reader)));
}

/** Returns a warning as one line, for a log, JSON or the RPC port. */
export function warningLine(...parts: Message): string {
  return WARNING_LABEL + parts.join(' ');
}

/** Lets a sentence follow a colon or a semicolon. An abbreviation keeps its capitals. */
export function uncapitalized(sentence: string): string {
  return sentence.replace(/^[A-Z](?=[a-z]* )/, (letter) => letter.toLowerCase());
}
