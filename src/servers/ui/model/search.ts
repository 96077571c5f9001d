import type { MemberRecord } from '../../../api/health.ts';
import { isInternalTag, type ServiceInstance, type ServiceRecord } from '../../../api/services.ts';
import { dutiesOf } from './duties.ts';
import { endpointOf } from './services.ts';

/** One search condition: a word that may appear anywhere, or a tag with an exact value. */
interface Condition {
  readonly key?: string;
  readonly value: string;
}

/** Parses a search such as `db role=web agent="reeve 0.2"`. */
function conditionsOf(text: string): Condition[] {
  const words = text.match(/(?:[^\s"]|"[^"]*"?)+/g) ?? [];
  return words.map((word) => {
    const plain = unquoted(word);
    const at = plain.indexOf('=');
    return at > 0 ? { key: plain.slice(0, at), value: plain.slice(at + 1) } : { value: plain.toLowerCase() };
  });
}

/** Removes quotes. A search uses quotes only to group words, so quotes in tag values are ignored too. */
function unquoted(text: string): string {
  return text.replaceAll('"', '');
}

/** A word with a colon also matches the `ADDRESS:PORT` of the member, and of its services. */
export function finder(
  text: string,
  services: readonly ServiceRecord[] = [],
): (member: MemberRecord) => boolean {
  const tests = conditionsOf(text).map(({ key, value }): ((member: MemberRecord) => boolean) => {
    if (key !== undefined) return (member) => isTagged(member, key, value);
    if (!value.includes(':')) return (member) => textOf(member).includes(value);
    const instances = services.flatMap((service) => service.instances);
    const hosts = new Set(instances.flatMap((each) => (endpointOf(each).includes(value) ? each.node : [])));
    return (member) =>
      hosts.has(member.name) || endpointOf(member).includes(value) || textOf(member).includes(value);
  });
  return (member) => tests.every((test) => test(member));
}

/** True if the member has the tag with this value. The agent version can be searched like a tag. */
function isTagged({ tags, agent }: MemberRecord, key: string, value: string): boolean {
  const impliedTag = key === 'agent' ? agent : undefined;
  const tag = Object.hasOwn(tags, key) ? tags[key] : impliedTag;
  return tag !== undefined && unquoted(tag) === value;
}

function textOf(member: MemberRecord): string {
  const { name, address } = member;
  const values = userTagsOf(member).map(([, value]) => value);
  return unquoted([name, address, ...values, ...dutiesOf(member)].join(' ').toLowerCase());
}

/** Returns a member's tags, except the tags that reeve uses internally. */
export function userTagsOf({ tags }: Pick<MemberRecord, 'tags'>): [key: string, value: string][] {
  return Object.entries(tags).filter(([key]) => !isInternalTag(key));
}

/**
 * Reduces each service to the instances that match a search, and omits services without a match. A search word that is
 * the name of a service selects only that service. Otherwise the word would also match hosts, which are often named
 * after a service.
 */
export function findServices(
  text: string,
  services: readonly ServiceRecord[],
  members: readonly MemberRecord[],
): readonly ServiceRecord[] {
  const tests = conditionsOf(text).map(({ key, value }): ((instance: ServiceInstance) => boolean) => {
    if (key !== undefined) {
      const tagged = new Set(
        members.filter((member) => isTagged(member, key, value)).map(({ name }) => name),
      );
      return ({ node, tags }) => tagged.has(node) || tags.includes(`${key}=${value}`);
    }
    if (services.some(({ name }) => name === value)) return ({ name }) => name === value;
    return (instance) => instanceTextOf(instance).includes(value);
  });
  if (tests.length === 0) return services;
  return services.flatMap(({ name, instances: all }) => {
    const instances = all.filter((instance) => tests.every((test) => test(instance)));
    const healthy = instances.filter((instance) => instance.healthy).length;
    return instances.length === 0 ? [] : [{ name, healthy, total: instances.length, instances }];
  });
}

function instanceTextOf(instance: ServiceInstance): string {
  const { name, id, node, status, tags } = instance;
  return unquoted([name, id, node, endpointOf(instance), status, ...tags].join(' ').toLowerCase());
}

export function wordFor(key: string, value: string): string {
  const plain = unquoted(value);
  if (/\s/.test(key)) return `"${key}=${plain}"`;
  return /\s/.test(plain) ? `${key}="${plain}"` : `${key}=${plain}`;
}

/**
 * Adds a tag to the search, or removes the tag if the search already contains the tag. Adding a tag appends
 * its term and removes terms for other values of the same tag.
 */
export function withTag(text: string, key: string, value: string): string {
  const others = (text.match(/(?:[^\s"]|"[^"]*"?)+/g) ?? []).filter(
    (word) => !unquoted(word).startsWith(`${key}=`),
  );
  return [...others, wordFor(key, value)].join(' ');
}

/** A tag to filter by, with the number of members for each value. */
export interface Facet {
  readonly key: string;
  readonly values: readonly (readonly [value: string, count: number])[];
}

/** A tag that has more distinct values than this limit is not useful as a filter. */
const MAX_FACET_VALUES = 24;

/**
 * Returns the tags that are useful as filters. A tag is useful if the tag has several values or if only some
 * members have the tag.
 */
export function facetsOf(members: readonly MemberRecord[]): Facet[] {
  const counts = new Map<string, Map<string, number>>();
  const count = (key: string, value: string): void => {
    const values = counts.get(key) ?? new Map<string, number>();
    counts.set(key, values.set(value, (values.get(value) ?? 0) + 1));
  };
  for (const { tags, agent } of members) {
    for (const [key, value] of userTagsOf({ tags })) count(key, value);
    if (agent !== '' && tags['agent'] === undefined) count('agent', agent);
  }
  return [...counts]
    .filter(([, values]) => {
      const [first = 0] = values.values();
      return values.size <= MAX_FACET_VALUES && (values.size > 1 || first < members.length);
    })
    .map(([key, values]) => ({ key, values: [...values].sort(([a], [b]) => a.localeCompare(b, 'en')) }))
    .sort((a, b) => a.key.localeCompare(b.key, 'en'));
}

/**
 * Moves the items that a word of the search names to the front, so that `web1` finds web1 before web10. A host's name
 * counts with or without its domain.
 */
export function namedFirst<T>(text: string, items: readonly T[], nameOf: (item: T) => string): readonly T[] {
  const words = conditionsOf(text).flatMap(({ key, value }) => (key === undefined ? [value] : []));
  if (words.length === 0) return items;
  const rankOf = (item: T): number => {
    const name = nameOf(item).toLowerCase();
    if (words.includes(name)) return 0;
    return words.some((word) => name.startsWith(`${word}.`)) ? 1 : 2;
  };
  return [...items].sort((a, b) => rankOf(a) - rankOf(b));
}

/** Returns the items whose text contains every word of the search. The first of an item's words is its name. */
export function findByWords<T>(
  text: string,
  items: readonly T[],
  wordsOf: (item: T) => readonly string[],
): readonly T[] {
  const words = conditionsOf(text).map(({ key, value }) =>
    (key === undefined ? value : `${key}=${value}`).toLowerCase(),
  );
  const matches = items.filter((item) => {
    const haystack = unquoted(wordsOf(item).join(' ').toLowerCase());
    return words.every((word) => haystack.includes(word));
  });
  return namedFirst(text, matches, (item) => wordsOf(item)[0] ?? '');
}
