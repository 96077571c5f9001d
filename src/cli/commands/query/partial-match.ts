import { listed } from '../../../base/format.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { type Mistake, retyped, type TypedLine } from '../../likely-mistake.ts';

/** A dot does not count, because versions and host names contain dots. */
const REGEXP_SYNTAX = /[\\^$*+?()[\]{}|]/;

/**
 * Detects `-tag env=prod` that reaches `preprod`. Unlike other commands, a query matches any part of a value. Also
 * detects `role=db*`, which is meant as a wildcard, but matches every value that contains a `d`.
 */
export function partialMatch(
  line: TypedLine,
  filters: ReadonlyMap<string, string>,
  targets: readonly MemberInfo[],
): Mistake | undefined {
  const loose = [...filters].flatMap(([key, word]) => {
    const stem = word.replace(/(?<=[^.])\*$/, '');
    if (REGEXP_SYNTAX.test(stem)) return [];
    const extra = targets.flatMap(({ name, tags }) => {
      const value = tags.get(key) ?? '';
      const isExtra = stem === word ? value !== word && value.includes(word) : !value.startsWith(stem);
      return isExtra ? [`${name} (${key}=${value})`] : [];
    });
    return extra.length === 0 ? [] : [{ key, word, stem, extra }];
  });
  if (loose.length === 0) return undefined;
  const between = (start: string, end: string): string[] => {
    const given = line.given.map(({ name, value }) => {
      const tag = loose.find(({ key, word }) => name === 'tag' && value === `${key}=${word}`);
      if (tag === undefined) return { name, value };
      const rest = tag.stem === tag.word || end === '.*' ? '' : '.*';
      return { name, value: `${tag.key}=${start}${tag.stem.replaceAll('.', '\\.')}${rest}${end}` };
    });
    return retyped({ ...line, given }, ...(line.dashesAt === undefined ? [] : ['--']), ...line.args);
  };
  return {
    problem: loose
      .map(({ key, word, stem, extra }) => {
        const effect =
          stem === word
            ? 'matches only part of the value on'
            : 'is a regular expression, not a wildcard, so it matches';
        return `-tag ${key}=${word} ${effect} ${listed(extra)}`;
      })
      .join('; '),
    forms: [
      ['match the whole value', between('^', '$')],
      ['match any part', between('.*', '.*')],
    ],
    hosts: targets.map(({ name }) => name),
  };
}
