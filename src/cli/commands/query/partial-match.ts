import { listed } from '../../../base/format.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { type Mistake, retyped, type TypedLine } from '../../likely-mistake.ts';

/** A dot does not count, because versions and host names contain dots. */
const REGEXP_SYNTAX = /[\\^$*+?()[\]{}|]/;

/** Detects `-tag env=prod` that reaches `preprod`. Unlike other commands, a query matches any part of a value. */
export function partialMatch(
  line: TypedLine,
  filters: ReadonlyMap<string, string>,
  targets: readonly MemberInfo[],
): Mistake | undefined {
  const loose = [...filters].flatMap(([key, word]) => {
    if (REGEXP_SYNTAX.test(word)) return [];
    const extra = targets.flatMap(({ name, tags }) => {
      const value = tags.get(key) ?? '';
      return value !== word && value.includes(word) ? [`${name} (${key}=${value})`] : [];
    });
    return extra.length === 0 ? [] : [{ key, word, extra }];
  });
  if (loose.length === 0) return undefined;
  const between = (start: string, end: string): string[] => {
    const given = line.given.map(({ name, value }) => {
      const tag = loose.find(({ key, word }) => name === 'tag' && value === `${key}=${word}`);
      return { name, value: tag ? `${tag.key}=${start}${tag.word.replaceAll('.', '\\.')}${end}` : value };
    });
    return retyped({ ...line, given }, ...(line.dashesAt === undefined ? [] : ['--']), ...line.args);
  };
  return {
    problem: loose
      .map(({ key, word, extra }) => `-tag ${key}=${word} matches only part of the value on ${listed(extra)}`)
      .join('; '),
    forms: [
      ['match the whole value', between('^', '$')],
      ['match any part', between('.*', '.*')],
    ],
    hosts: targets.map(({ name }) => name),
  };
}
