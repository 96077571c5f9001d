import { describe, expect, it } from 'vitest';
import { parseFlags, splitLine, yargsArgs } from '../../../src/cli/argv.ts';
import type { FlagTable } from '../../../src/cli/flags.ts';

const TABLE = {
  name: { type: 'string', describe: '' },
  detailed: { type: 'boolean', describe: '' },
  'relay-factor': { type: 'number', describe: '' },
  tag: { type: 'array', describe: '' },
  set: { type: 'array', describe: '' },
} as const satisfies FlagTable;

function read(words: readonly string[], mixed = false) {
  const { given, args } = splitLine(words, TABLE, mixed);
  return [given.map((flag) => `${flag.name}=${flag.value}`), args];
}

/** What a command receives, or why not. */
function values(words: readonly string[]) {
  try {
    return parseFlags(yargsArgs(splitLine(words, TABLE, false), TABLE), TABLE);
  } catch (error) {
    return (error as Error).message;
  }
}

describe('Go-style arguments', () => {
  it.each([
    ['-name x', ['-name', 'x'], [['name=x'], []]],
    ['-name=x', ['-name=x'], [['name=x'], []]],
    ['--name x', ['--name', 'x'], [['name=x'], []]],
    ['--name=x', ['--name=x'], [['name=x'], []]],
    ['a value may hold =', ['-tag', 'a=b=c', '-tag=d=e'], [['tag=a=b=c', 'tag=d=e'], []]],
    ['a value may be empty', ['-name='], [['name='], []]],
    ['a value may be an empty word', ['-name', ''], [['name='], []]],
    ['a value may start with a dash', ['-name', '-detailed'], [['name=-detailed'], []]],
    ['a value may be --', ['-name', '--', 'x'], [['name=--'], ['x']]],
    ['a value may hold a newline', ['-name=a\nb'], [['name=a\nb'], []]],
    ['a bare boolean is true', ['-detailed'], [['detailed=true'], []]],
    ['a boolean takes no second word', ['-detailed', 'false'], [['detailed=true'], ['false']]],
    ['a boolean takes a value after =', ['-detailed=F'], [['detailed=F'], []]],
    ['the last value of a flag wins', ['-name=a', '-name=b'], [['name=b'], []]],
    ['a list keeps all values in order', ['-tag=b', '-tag=a'], [['tag=b', 'tag=a'], []]],
    ['flags keep their order', ['-set=1', '-tag=2', '-set=3'], [['set=1', 'tag=2', 'set=3'], []]],
    ['the first argument ends the flags', ['x', '-name=y', '-h'], [[], ['x', '-name=y', '-h']]],
    ['-- ends the flags', ['-name=y', '--', '-detailed'], [['name=y'], ['-detailed']]],
    ['only the first -- is special', ['--', '--', 'x'], [[], ['--', 'x']]],
    ['- is an argument', ['-', '-name=x'], [[], ['-', '-name=x']]],
    ['an empty word is an argument', ['', '-name=x'], [[], ['', '-name=x']]],
    ['integers may be Go literals', ['-relay-factor=0x1F'], [['relay-factor=0x1F'], []]],
  ])('%s', (_title, words, expected) => {
    expect(read(words)).toEqual(expected);
  });

  it.each([
    [['---x'], 'bad flag syntax: ---x'],
    [['-=x'], 'bad flag syntax: -=x'],
    [['--=x'], 'bad flag syntax: --=x'],
    [
      ['-detailed=maybe'],
      'invalid boolean value "maybe" for -detailed: parse error; use =true, =false, or the flag alone',
    ],
    [
      ['-detailed='],
      'invalid boolean value "" for -detailed: parse error; use =true, =false, or the flag alone',
    ],
    [['-relay-factor', 'x'], 'invalid value "x" for flag -relay-factor: parse error; give a whole number'],
    [['-relay-factor=1e3'], 'invalid value "1e3" for flag -relay-factor: parse error; give a whole number'],
    [['-relay-factor='], 'invalid value "" for flag -relay-factor: parse error; give a whole number'],
    [
      ['-relay-factor=99999999999999999999'],
      'invalid value "99999999999999999999" for flag -relay-factor: value out of range; give a smaller number',
    ],
  ])("%j is rejected with Go's error message", (words, message) => {
    expect(values(words)).toBe(message);
  });

  it.each([[['-bogus']], [['--bogus=1']], [['-constructor']], [['-__proto__=1']], [['-name']], [['-tag']]])(
    '%j falls back to the full yargs parser',
    (words) => {
      expect(values(words)).toBeUndefined();
    },
  );

  it('an absent flag has the zero value of its type', () => {
    expect(values([])).toEqual({ _: [], name: '', detailed: false, 'relay-factor': 0, tag: [], set: [] });
  });

  it('every value arrives as it was typed', () => {
    const odd = ['"quoted"', "'a'", '-dash', '--', '', '007', '1e3', 'a\nb', 'true', 'a=b', '[]', ' x '];
    for (const value of odd) {
      const found = values(['-name', value, '-tag', value, `-tag=${value}`, '--', value]);
      expect(found).toMatchObject({ name: value, tag: [value, value], _: [value] });
    }
  });

  it('numbers are parsed as in Go', () => {
    expect(values(['-relay-factor=0x1F'])).toMatchObject({ 'relay-factor': 31 });
    expect(values(['-relay-factor=010'])).toMatchObject({ 'relay-factor': 8 });
  });

  it('commands Serf lacks take flags anywhere, still up to --', () => {
    const words = ['one', '-name', 'x', 'two', '--detailed', '--', '-three'];
    expect(read(words, true)).toEqual([
      ['name=x', 'detailed=true'],
      ['one', 'two', '-three'],
    ]);
  });
});
