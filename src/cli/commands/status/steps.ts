// The advice that `status` and `health` print below a problem.

import { anyOf } from '../../../base/regexp.ts';
import { cells, clip, printable } from '../../style.ts';

/** A part of a problem's advice. */
export interface Step {
  /** Names the hosts on which to take the step, as in `on web1: `. Empty for this host. */
  readonly place: string;
  readonly text: string;
}

/** Returns the lines that show a text within a width. */
export type Split = (text: string, width: number) => readonly string[];

const FIX_PART = anyOf(
  String.raw`\B'[^']*'`, // a quoted phrase: 'a; b', but not the apostrophe of "agent's"
  String.raw`\([^)]*\)`, // a remark: (a; b)
  '[^;]', // any character but a semicolon
  ';(?! )', // a semicolon inside a word: a;b
);
/** One fix of a list such as `free the port; run 'reeve reload'`, without the space before it. */
const FIX = new RegExp(`(?! )(?:${FIX_PART})+`, 'g');

/** A command in quotes, or after a colon. */
const COMMAND = /(?:'|: )(?:sudo|reeve|\w+ctl) /;

export function fixesIn(text: string): readonly string[] {
  return text.match(FIX) ?? [];
}

/**
 * A command that is pasted here would act on this host, so it stays on one line with the name of its host, even if that
 * line is too wide.
 */
export function wrappedStep({ place, text }: Step, width: number, wrap: Split): readonly string[] {
  if (place === '') return wrap(printable(text), width);
  const label = `${clip(printable(place.trimEnd()), Math.ceil(width / 2))} `;
  const indent = ' '.repeat(cells(label));
  return fixesIn(printable(text)).flatMap((fix, at, { length }) => {
    const clause = at < length - 1 ? `${fix};` : fix;
    if (COMMAND.test(fix)) return label + clause;
    const lines = wrap(clause, width - indent.length);
    return lines.map((line, row) => (at === 0 && row === 0 ? label : indent) + line);
  });
}
