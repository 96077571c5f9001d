import { nearest } from '../base/suggest.ts';
import { type ClusterEvent, MEMBER_EVENT_TYPES, type MemberEventType } from './event.ts';

/** One entry of an event filter (agent.md 14.1). An empty `name` means any name. */
export type EventFilter =
  | { readonly type: '*' }
  | { readonly type: MemberEventType }
  | { readonly type: 'user'; readonly name: string }
  | { readonly type: 'query'; readonly name: string };

/** The first invalid entry, exactly as written. */
export interface InvalidEventFilter {
  readonly invalid: string;
}

/**
 * Parses a comma-separated list such as `member-join,user:deploy`. An empty string means `*`. As in Serf, entries are
 * case-sensitive and not trimmed. RPC streams use the same grammar.
 */
export function parseEventFilter(text: string): readonly EventFilter[] | InvalidEventFilter {
  const filters: EventFilter[] = [];
  for (const entry of (text === '' ? '*' : text).split(',')) {
    const filter = parseEntry(entry);
    if (filter === undefined) return { invalid: entry };
    filters.push(filter);
  }
  return filters;
}

/** Returns a suggestion to append to the error about an invalid entry, or an empty string if there is none. */
export function eventSuggestion(entry: string): string {
  const [type = '', ...name] = entry.trim().split(':');
  const word = type.toLowerCase();
  const guess =
    nearest(word, [...MEMBER_EVENT_TYPES, 'user', 'query']) ??
    MEMBER_EVENT_TYPES.find((known) => nearest(word, [known.slice('member-'.length)]));
  if (guess === undefined)
    return /^(?!member-)[a-z][\w.-]*$/.test(entry)
      ? `; did you mean 'user:${entry}' or 'query:${entry}'?`
      : '';
  return `; did you mean '${guess.startsWith('member-') ? guess : [guess, ...name].join(':')}'?`;
}

export function matches(filter: EventFilter, event: ClusterEvent): boolean {
  if (filter.type === '*') return true;
  if (filter.type !== event.type) return false;
  if (filter.type !== 'user' && filter.type !== 'query') return true;
  return filter.name === '' || ('name' in event && event.name === filter.name);
}

export function matchesAny(filters: readonly EventFilter[], event: ClusterEvent): boolean {
  return filters.some((filter) => matches(filter, event));
}

function parseEntry(entry: string): EventFilter | undefined {
  if (entry === '*') return { type: '*' };
  const colon = entry.indexOf(':');
  const type = colon < 0 ? entry : entry.slice(0, colon);
  if (type === 'user' || type === 'query') {
    return { type, name: colon < 0 ? '' : entry.slice(colon + 1) };
  }
  const member = MEMBER_EVENT_TYPES.find((known) => known === entry);
  return member === undefined ? undefined : { type: member };
}

export function memberTypesOf(filters: readonly EventFilter[]): ReadonlySet<MemberEventType> {
  return new Set(MEMBER_EVENT_TYPES.filter((type) => matchesAny(filters, { type, members: [] })));
}

/** True if the filters take the user events of at least one name. */
export function takesUserEvents(filters: readonly EventFilter[]): boolean {
  return filters.some((filter) => filter.type === '*' || filter.type === 'user');
}
