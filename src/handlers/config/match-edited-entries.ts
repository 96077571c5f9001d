import { memberTypesOf } from '../../events/filter.ts';
import { type SerfEntry, withoutRedirections } from './serf-entry.ts';

const scriptOf = ({ kind, command }: SerfEntry): string => `${kind} ${withoutRedirections(command)}`;

/** Several entries may run one script, so the closest matches are made first. */
const LIKENESSES: readonly ((entry: SerfEntry) => string)[] = [
  ({ text }) => text,
  (entry) => `${JSON.stringify(entry.filters)} ${scriptOf(entry)}`,
  (entry) => `${memberTypesOf(entry.filters).has('member-join')} ${scriptOf(entry)}`,
  scriptOf,
];

/**
 * Finds the handler that each `event_handlers` entry continues after a reload, in linear time. The two may differ in their
 * filter and their trailing output redirections.
 */
export function matchEntries<H extends { readonly entry: SerfEntry }>(
  handlers: readonly H[],
  entries: readonly SerfEntry[],
): readonly (H | undefined)[] {
  let matches: (H | undefined)[] = [];
  for (const likeness of LIKENESSES) {
    const taken = new Set(matches);
    const free = new Map<string, H[]>();
    for (const handler of handlers.filter((one) => !taken.has(one)).reverse()) {
      const key = likeness(handler.entry);
      if (free.get(key)?.push(handler) === undefined) free.set(key, [handler]);
    }
    if (free.size === 0) break;
    matches = entries.map((entry, at) => matches[at] ?? free.get(likeness(entry))?.pop());
  }
  return matches;
}
