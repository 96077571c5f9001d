// The syntax of nginx's `include`.

import { anyOf } from '../../../base/regexp.ts';

/** `"a b.conf"`, `'a b.conf'` or `conf.d/a.conf`. Each form has its own group. */
const INCLUDED_PATH = String.raw`(?:"([^"]+)"|'([^']+)'|([^\s;]+))`;
/** Also matches comments, strings and other words, so that an `include` inside them is skipped. */
const INCLUDE = new RegExp(
  anyOf(
    '#.*', // a comment
    String.raw`"(?:\\[\s\S]|[^"\\])*"`, // a string: "a \" b"
    String.raw`'(?:\\[\s\S]|[^'\\])*'`, // a string: 'a \' b'
    String.raw`include\s+${INCLUDED_PATH}\s*;`, // include mime.types;
    String.raw`[^\s;{}]+`, // any other word
  ),
  'g',
);

/** Replaces each `include` statement in a text whose characters represent bytes. */
export function replaceIncludes(text: string, replace: (pattern: string) => string): string {
  return text.replace(INCLUDE, (all: string, double?: string, single?: string, bare?: string) => {
    const word = double ?? single ?? bare;
    return word === undefined ? all : replace(Buffer.from(word, 'latin1').toString());
  });
}

export const hasWildcard = (pattern: string): boolean => /[*?[]/.test(pattern);

/** Returns a test for file names that follows glob(3). */
export function wildcardTest(pattern: string): RegExp {
  const source = pattern
    .replace(/[.+^${}()|\\]/g, '\\$&')
    .replaceAll('?', '.')
    .replaceAll('*', '.*')
    .replaceAll('[!', '[^');
  return new RegExp(`^${source.startsWith('\\.') ? '' : '(?!\\.)'}${source}$`);
}
