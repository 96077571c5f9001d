// Translates Serf-style command lines for yargs. Go's `flag` package treats `-name x`, `-name=x` and `--name x` alike.
// yargs would read `-name x` as four single-letter flags and an argument.

import parser from 'yargs-parser';
import { parseBool, parseInteger } from '../base/go-values.ts';
import { type Arguments, failure, usageError } from './command.ts';
import type { Flag, FlagTable, GivenFlag } from './flags.ts';

/** A command line, split into flags and arguments. Neither the flag values nor the arguments are validated yet. */
export interface SplitLine {
  /** The flags in command-line order. If a flag is repeated, the last value wins, unless the flag is an array. */
  readonly given: readonly GivenFlag[];
  readonly args: readonly string[];
  /** The name of the last flag on the command line if that flag still needs a value; otherwise undefined. */
  readonly pending: string | undefined;
  /** True if no more flags can follow, because the line contains `--` or an argument that ends flag parsing. */
  readonly isPastFlags: boolean;
  /** The number of arguments before the `--` that ended the flags. Undefined if no `--` did. */
  readonly dashesAt: number | undefined;
}

/**
 * Splits `tokens` into a command's flags and arguments.
 * @param flagsAnywhere see `Command.flagsAnywhere`
 */
export function splitLine(
  tokens: readonly string[],
  table: FlagTable,
  flagsAnywhere: boolean | 'own',
): SplitLine {
  const given: GivenFlag[] = [];
  const args: string[] = [];
  let pending: string | undefined;
  let isPastFlags = false;
  let dashesAt: number | undefined;
  const give = (name: string, value: string): void => {
    const known = table[name]?.type === 'array' ? -1 : given.findIndex((flag) => flag.name === name);
    const [earlier] = known >= 0 ? given.splice(known, 1) : [];
    given.push({ name, value, ...(earlier && { replaced: [...(earlier.replaced ?? []), earlier.value] }) });
  };
  for (const word of tokens) {
    if (pending !== undefined) {
      give(pending, word);
      pending = undefined;
    } else if (isPastFlags || !word.startsWith('-') || word === '-') {
      args.push(word);
      isPastFlags ||= !flagsAnywhere;
    } else if (word === '--') {
      isPastFlags = true;
      dashesAt = args.length;
    } else if (flagsAnywhere === 'own' && args.length > 0 && !Object.hasOwn(table, flagOf(word).name)) {
      args.push(word);
    } else {
      const { name, value } = flagOf(word);
      const flag = Object.hasOwn(table, name) ? table[name] : undefined;
      // If the flag name is invalid, keep the leading dashes, so that `valueFor` rejects the flag.
      if (name === '' || name.startsWith('-')) give(word, '');
      else if (value === undefined && flag !== undefined && flag.type !== 'boolean') pending = name;
      else give(name, value ?? 'true');
    }
  }
  return { given, args, pending, isPastFlags, dashesAt };
}

/** Splits `-name=value` or `--name=value` into its parts. A third leading dash is treated as part of the name. */
export function flagOf(word: string): {
  readonly dashes: string;
  readonly name: string;
  readonly value: string | undefined;
} {
  const [, dashes = '', name = '', value] = /^(-{0,2})([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
  return { dashes, name, value };
}

/**
 * Returns the arguments for yargs, with every flag in the form `--name=value`.
 *
 * @throws CodedError `ERR_USAGE` with Go's message for a value that Go would reject
 */
export function yargsArgs({ given, args, pending }: SplitLine, table: FlagTable): string[] {
  const flags = given.map(({ name, value }) => {
    const text = valueFor(name, value, table[name]);
    // yargs removes one pair of quotes from each value of an array flag. An extra pair protects the user's own quotes.
    return `--${name}=${table[name]?.type === 'array' ? `"${text}"` : text}`;
  });
  return [...flags, ...(pending === undefined ? [] : [`--${pending}`]), '--', ...args];
}

function valueFor(name: string, value: string, flag: Flag | undefined): string {
  if (name.startsWith('-')) throw usageError(`bad flag syntax: ${name}`);
  const refuse = (why: string, hint: string): never => {
    throw usageError(`invalid value ${JSON.stringify(value)} for flag -${name}: ${why}; ${hint}`);
  };
  switch (flag?.type) {
    case 'boolean': {
      const flag = parseBool(value);
      if (flag !== undefined) return String(flag);
      const what = `invalid boolean value ${JSON.stringify(value)} for -${name}: parse error`;
      throw usageError(`${what}; use =true, =false, or the flag alone`);
    }
    case 'number': {
      const number = parseInteger(value) ?? refuse('parse error', 'give a whole number');
      if (Number.isNaN(number)) refuse('value out of range', 'give a smaller number');
      const [min, max] = flag.range ?? [-Infinity, Infinity];
      if (number < min) refuse('value out of range', `give ${min} or more`);
      if (number > max) refuse('value out of range', `give ${max} or less`);
      return String(number);
    }
    default:
      if (value === '' && flag?.ifEmpty !== undefined)
        throw typeof flag.ifEmpty === 'string' ? failure(flag.ifEmpty) : flag.ifEmpty();
      return value;
  }
}

/** Stops yargs from converting values and from creating aliases for flags. */
export const PARSER_CONFIGURATION = {
  'boolean-negation': false,
  'camel-case-expansion': false,
  'dot-notation': false,
  'greedy-arrays': false,
  'parse-numbers': false,
  'parse-positional-numbers': false,
  'short-option-groups': false,
} as const;

const ZERO = { string: '', boolean: false, number: 0, array: [] } as const;

/**
 * Parses flags with yargs-parser, without loading yargs. Returns undefined on an error. The caller then uses yargs to
 * report the error.
 */
export function parseFlags<F extends FlagTable>(tokens: string[], table: F): Arguments<F> | undefined {
  const all = Object.entries(table);
  const defaults = (of: typeof all) => of.map(([name, flag]) => [name, flag.default ?? ZERO[flag.type]]);
  // Declare only the flags that the command line uses. Each declared flag slows the parser down, and the agent has
  // about a hundred flags.
  const named = new Set(tokens.map((word) => flagOf(word).name));
  const flags = all.filter(([name, flag]) => named.has(name) || flag.coerce !== undefined);
  const ofType = (type: Flag['type']) => flags.filter(([, flag]) => flag.type === type).map(([name]) => name);
  const coerce = flags.flatMap(([name, flag]) => (flag.coerce === undefined ? [] : [[name, flag.coerce]]));
  const withValue = flags.filter(([, flag]) => flag.type !== 'boolean').map(([name]) => name);
  const { argv, error } = parser.detailed(tokens, {
    array: ofType('array'),
    boolean: ofType('boolean'),
    number: ofType('number'),
    string: [...ofType('string'), ...ofType('array')],
    narg: Object.fromEntries(withValue.map((name) => [name, Number.NaN])),
    coerce: Object.fromEntries(coerce),
    default: Object.fromEntries(defaults(flags)),
    configuration: PARSER_CONFIGURATION,
  });
  const isKnown = Object.keys(argv).every((name) => name === '_' || Object.hasOwn(table, name));
  return error === null && isKnown ? { ...Object.fromEntries(defaults(all)), ...argv } : undefined;
}
