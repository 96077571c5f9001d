// The receivers of a query accept a match of any part of a tag, whereas other commands match the whole value.

import { RE2JS } from 're2js';
import { listed } from '../../../base/format.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { type Mistake, retyped, type TypedLine } from '../../likely-mistake.ts';

/** A dot does not count, because versions and host names contain dots. */
const REGEXP_SYNTAX = /[\\^$*+?()[\]{}|]/;
/** An escape, such as `\$`, or a class, such as `[^,]`, or else one character. */
const TOKEN = /\\.|\[(?:\\.|[^\]])+\]|./gs;
const ANCHORS: readonly string[] = ['^', '$', '\\A', '\\z', '\\b'];
/** The usual way to select the members that have a tag. */
const ANY_VALUE = '.';

/** A filter that does not say where its match begins or ends. */
interface LooseFilter {
  /** Matches the values that are certainly meant. */
  readonly meant: string;
  /** What the user can write to match the whole value, and to match any part. */
  readonly whole: string;
  readonly part: string;
  readonly isWildcard: boolean;
}

/** Returns undefined for an expression with an anchor, whose author has decided what it matches. */
function looseFilter(word: string): LooseFilter | undefined {
  if (word === ANY_VALUE || word.match(TOKEN)?.some((token) => ANCHORS.includes(token))) return undefined;
  // `db*` is meant as a wildcard, but matches every value that contains a `d`.
  const stem = word.replace(/(?<=[^.])\*$/, '');
  if (REGEXP_SYNTAX.test(stem))
    return { meant: word, whole: `^(${word})$`, part: `.*(${word}).*`, isWildcard: false };
  const rest = stem === word ? '' : '.*';
  const literal = stem.replaceAll('.', '\\.');
  return {
    meant: stem + rest,
    whole: `^${literal}${rest}$`,
    part: `.*${literal}.*`,
    isWildcard: rest !== '',
  };
}

/** Anchors the loose filters, so that they also spare a member that the sender does not list as alive. */
export function wholeValueFilters(filters: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  return new Map([...filters].map(([key, word]) => [key, anchored(word)]));
}

function anchored(word: string): string {
  const filter = looseFilter(word);
  return filter === undefined ? word : `^(?s:${filter.meant})$`;
}

/** Detects `-tag env=prod` that reaches `preprod` or `prod,eu`. The user may or may not mean such a member. */
export function partialMatch(
  line: TypedLine,
  filters: ReadonlyMap<string, string>,
  targets: readonly MemberInfo[],
): Omit<Mistake, 'hosts'> | undefined {
  const partial = [...filters].flatMap(([key, word]) => {
    const filter = looseFilter(word);
    if (filter === undefined) return [];
    const pattern = RE2JS.compile(filter.meant, RE2JS.DOTALL);
    const extra = targets.flatMap(({ name, tags }) => {
      const value = tags.get(key) ?? '';
      return pattern.matches(value) ? [] : [`${name} (${key}=${value})`];
    });
    return extra.length === 0 ? [] : [{ ...filter, key, word, extra }];
  });
  if (partial.length === 0) return undefined;
  const withForm = (form: 'whole' | 'part'): string[] => {
    const given = line.given.map(({ name, value }) => {
      const tag = partial.find(({ key, word }) => name === 'tag' && value === `${key}=${word}`);
      return { name, value: tag === undefined ? value : `${tag.key}=${tag[form]}` };
    });
    return retyped({ ...line, given }, ...(line.dashesAt === undefined ? [] : ['--']), ...line.args);
  };
  return {
    problem: partial
      .map(({ key, word, isWildcard, extra }) => {
        const effect = isWildcard
          ? 'is a regular expression, not a wildcard, so it matches'
          : 'matches only part of the value on';
        return `-tag ${key}=${word} ${effect} ${listed(extra)}`;
      })
      .join('; '),
    forms: [
      ['match the whole value', withForm('whole')],
      ['match any part', withForm('part')],
    ],
  };
}
