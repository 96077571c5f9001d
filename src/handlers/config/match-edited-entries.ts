import { memberTypesOf } from '../../events/filter.ts';
import { type SerfEntry, withoutRedirections } from './serf-entry.ts';

const scriptOf = ({ kind, command }: SerfEntry): string => `${kind} ${withoutRedirections(command)}`;

/** The keys by which old and new entries are compared, strictest first, because several entries may run the same script. */
const LIKENESSES: readonly ((entry: SerfEntry) => string)[] = [
  ({ text }) => text,
  (entry) => `${JSON.stringify(entry.filters)} ${scriptOf(entry)}`,
  (entry) => `${memberTypesOf(entry.filters).has('member-join')} ${scriptOf(entry)}`,
  scriptOf,
];

/**
 * Returns, for each entry of a reloaded `event_handlers`, the existing handler that it keeps, if any. Takes linear time.
 * An entry keeps its handler even if its filter or its trailing output redirections were edited.
 */
export function matchEntries<H extends { readonly entry: SerfEntry }>(
  handlers: readonly H[],
  entries: readonly SerfEntry[],
): readonly (H | undefined)[] {
  let matches: (H | undefined)[] = [];
  for (const likeness of LIKENESSES) {
    const taken = new Set(matches);
    const free = new Map<string, H[]>();
    for (const handler of handlers.filter((candidate) => !taken.has(candidate)).reverse()) {
      const key = likeness(handler.entry);
      free.getOrInsert(key, []).push(handler);
    }
    if (free.size === 0) break;
    matches = entries.map((entry, at) => matches[at] ?? free.get(likeness(entry))?.pop());
  }
  return matches;
}
