// The receivers of a query accept a match of any part of a tag, whereas other commands match the whole value.

import { RE2JS } from 're2js';
import { CodedError } from '../base/errors.ts';
import { listed } from '../base/format.ts';
import type { QueryParams } from '../base/requests.ts';
import { tryOr } from '../base/try-or.ts';

type Filters = ReadonlyMap<string, string>;

interface Member {
  readonly name: string;
  readonly status: string;
  readonly tags: ReadonlyMap<string, string>;
}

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
export function wholeValueFilters(filters: Filters): Filters {
  return new Map([...filters].map(([key, word]) => [key, anchored(word)]));
}

function anchored(word: string): string {
  const filter = looseFilter(word);
  return filter === undefined ? word : `^(?s:${filter.meant})$`;
}

interface PartialFilter extends LooseFilter {
  readonly key: string;
  readonly word: string;
  /** The targets that only a part of their value selects, each as `web2 (env=preprod)`. */
  readonly extra: readonly string[];
}

/** Returns the loose filters that match only part of a target's value. */
export function partialFilters(filters: Filters, targets: readonly Member[]): PartialFilter[] {
  return [...filters].flatMap(([key, word]) => {
    const filter = looseFilter(word);
    if (filter === undefined) return [];
    const pattern = RE2JS.compile(filter.meant, RE2JS.DOTALL);
    const extra = targets.flatMap(({ name, tags }) => {
      const value = tags.get(key) ?? '';
      return pattern.matches(value) ? [] : [`${name} (${key}=${value})`];
    });
    return extra.length === 0 ? [] : [{ ...filter, key, word, extra }];
  });
}

/**
 * Returns the tag filters that the library sends for a query. An invalid expression stays as it is, and matches no member.
 * @throws CodedError `ERR_ARGUMENT` if a filter matches only part of the value on a member that would get the query
 */
export function checkedTagFilters(
  { filterNodes, filterTags }: Pick<QueryParams, 'filterNodes' | 'filterTags'>,
  members: readonly Member[],
): Filters {
  const compile = () => [...filterTags].map(([key, word]) => ({ key, pattern: RE2JS.compile(word) }));
  const patterns = tryOr(compile, undefined);
  if (patterns === undefined) return filterTags;
  const nodes = new Set(filterNodes);
  const targets = members
    .filter(({ name, status }) => (nodes.size === 0 ? status === 'alive' : nodes.has(name)))
    .filter(({ tags }) => patterns.every(({ key, pattern }) => pattern.matcher(tags.get(key) ?? '').find()));
  const [partial] = partialFilters(filterTags, targets);
  if (partial === undefined) return wholeValueFilters(filterTags);
  const { key, word, extra, whole, part } = partial;
  throw new CodedError(
    'ERR_ARGUMENT',
    `query.filterTags: '${word}' for '${key}' matches only part of the value on ${listed(extra)}, so nothing was sent; write '${whole}' for the whole value, or '${part}' for any part`,
  );
}
