import { basename } from 'node:path';
import { anyOf } from '../../base/regexp.ts';

/** The keywords and builtins of dash, bash and BusyBox that can start a command line. */
const BUILTINS = new Set(
  `. : alias bg bind break builtin caller case cd chdir command compgen complete continue coproc declare dirs disown echo
  enable eval exec exit export false fc fg for function getopts hash help history if jobs kill let local logout mapfile
  popd printf pushd pwd read readarray readonly return select set shift shopt source test time times trap true type
  typeset ulimit umask unalias unset until wait while`.split(/\s+/),
);

/** Rejects the `2` of `2>file`, which is a file descriptor and not a word. */
const NOT_A_DESCRIPTOR = String.raw`(?!\d+[<>])`;
const LITERAL_PART = anyOf(
  String.raw`[\p{L}\w./:@%+,=-]`, // a character that the shell does not interpret: `a`, `/`
  "'[^']*'", // single quotes: `'a $b'`
  '"[^"$`\\\\]*"', // double quotes without a dollar sign, a backtick or a backslash: `"a b"`
);
/** Requires whitespace, an operator such as `;`, or the end, so that `ab` in `ab$c` is not a word. */
const WORD_END = String.raw`(?=[ \t\n;&|<>]|$)`;
/** Matches consecutive words that the shell does not expand: `ls` and `'a b'` in `ls 'a b' $HOME c`. */
const LITERAL_WORDS = new RegExp(
  String.raw`[ \t]*${NOT_A_DESCRIPTOR}((?:${LITERAL_PART})+)${WORD_END}`,
  'guy',
);

/** Matches a fallback, a function definition or a change of PATH. With these, a missing program proves nothing. */
const UNPREDICTABLE = /\|\||\(\s*\)|\bPATH\+?=/;
const MAX_LINE_LENGTH = 4096;

/**
 * Returns the leading words of the first program that a command starts, as far as they are known without running a
 * shell. Later programs are ignored, because the first one may create them.
 */
export function firstCommand(argv: readonly string[]): readonly string[] {
  const [shell = '', option, line = ''] = argv;
  if (basename(shell) !== 'sh' || option !== '-c') return argv;
  if (line.length > MAX_LINE_LENGTH || UNPREDICTABLE.test(line)) return [];
  const words = [...line.trim().matchAll(LITERAL_WORDS)].map(([, word = '']) =>
    word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'),
  );
  const start = words.findIndex((word) => !/^(?:\w+\+?=|exec$)/.test(word));
  const program = words[start];
  return program === undefined || program.startsWith('-') || BUILTINS.has(program) ? [] : words.slice(start);
}
