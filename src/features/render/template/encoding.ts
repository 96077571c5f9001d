// A template keeps its bytes, so Latin-1 text is harmless in its output. In a comparison, it never equals a UTF-8 tag.

import { EncodingError, NOT_UTF8 } from '../../../system/files/utf8.ts';

/** A tag or an output, up to its end or to the start of the next one. Captures the first word. */
const CODE = /\{[{%]-?\s*(#|\w*)(?:(?!\{[{%]|[%}]\}).)*/gs;
/** A comment line of the `liquid` tag. */
const COMMENT_LINE = /^[ \t]*#.*/gm;
/** `== "a"`, `contains "a"`, `when "a"` or `where: "tags.city", "a"`, up to a byte that is not UTF-8. */
const COMPARED_TEXT =
  /(?:[=!]=|\bcontains|\bwhen|\b(?:where|reject|find|has)\w*: *["'][^"'\n]*["'] *,) *["'][^"'\n]*?\p{Surrogate}/u;

/** @throws EncodingError if the template compares a value with a string that is not UTF-8 */
export function refuseInvalidComparisons(text: string): void {
  if (!/\p{Surrogate}/u.test(text)) return;
  let awaitedEnd: string | undefined;
  for (const { 0: code, 1: word, index } of text.matchAll(CODE)) {
    if (word === awaitedEnd) awaitedEnd = undefined;
    if (awaitedEnd !== undefined || word === '#') continue;
    if (word === 'comment' || word === 'raw') awaitedEnd = `end${word}`;
    const found = COMPARED_TEXT.exec(code.replace(COMMENT_LINE, (comment) => ' '.repeat(comment.length)));
    if (found === null) continue;
    const line = text.slice(0, index + found.index).split('\n').length;
    throw new EncodingError(`line ${line} compares a value with text that ${NOT_UTF8}`);
  }
}
