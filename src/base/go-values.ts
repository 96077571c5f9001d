// Parses booleans and integers like Go's `strconv`, which Serf uses for flags, and `key=value` words. See also duration.ts.

import { FixableError } from './message.ts';
import { anyOf } from './regexp.ts';

/** Parses `1`, `t`, `true` and Go's other booleans. Returns undefined for anything else. */
export function parseBool(text: string): boolean | undefined {
  if (/^(1|t|T|TRUE|true|True)$/.test(text)) return true;
  return /^(0|f|F|FALSE|false|False)$/.test(text) ? false : undefined;
}

const UNSIGNED_INTEGER = anyOf(
  '0[xX](_?[0-9a-fA-F])+', // hexadecimal: `0xff_ff`
  '0[bB](_?[01])+', // binary: `0b101`
  '0[oO]?(_?[0-7])+', // octal: `0o17`, `017`
  '0',
  '[1-9](_?[0-9])*', // decimal: `1_000`
);
const INTEGER = new RegExp(`^[+-]?(${UNSIGNED_INTEGER})$`);

/**
 * Parses an integer with any of Go's base prefixes. Returns undefined if the syntax is invalid. Returns NaN if the
 * integer is too large to be represented exactly.
 */
export function parseInteger(text: string): number | undefined {
  if (!INTEGER.test(text)) return undefined;
  const digits = text.replace(/^[+-]/, '').replaceAll('_', '');
  const value = Number(/^0[0-7]+$/.test(digits) ? `0o${digits}` : digits);
  if (!Number.isSafeInteger(value)) return Number.NaN;
  return text.startsWith('-') ? -value : value;
}

/** Reads `key=value` words into a map, as Serf does. */
export function readTags(args: readonly string[]): Map<string, string> {
  return readPairs(
    args,
    (word) =>
      new FixableError(
        'ERR_COMMAND',
        [`Invalid tag: '${word}'`, 'Write it as KEY=VALUE, such as role=web.'],
        { piped: `Error: Invalid tag: '${word}'` },
      ),
  );
}

/**
 * Parses `key=value` words. Each word is split at its first `=`, and the key must not be empty. The `wrong` callback
 * builds the error for an invalid word.
 */
export function readPairs(args: readonly string[], wrong: (word: string) => Error): Map<string, string> {
  return new Map(
    args.map((word) => {
      const equals = word.indexOf('=');
      if (equals < 1) throw wrong(word);
      return [word.slice(0, equals), word.slice(equals + 1)];
    }),
  );
}
