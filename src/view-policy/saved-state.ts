import { isSameEntry } from './entries.ts';
import type { Span } from './presence.ts';
import type { SavedGuardState } from './types.ts';

/** True if two states are the same apart from their times and the tags of their entries. */
export function differsOnlyInTags(a: SavedGuardState, b: SavedGuardState): boolean {
  return (
    allPairs(a.entries, b.entries, (x, y) => x.name === y.name && isSameEntry({ ...x, tags: y.tags }, y)) &&
    allPairs(a.alive, b.alive, isSameSpan) &&
    allPairs(a.live, b.live, isSameSpan) &&
    JSON.stringify([a.ephemeral, a.foreign]) === JSON.stringify([b.ephemeral, b.foreign])
  );
}

function isSameSpan(a: Span, b: Span): boolean {
  return a.name === b.name && a.place === b.place && a.from === b.from && a.endedAt < 0 === b.endedAt < 0;
}

function allPairs<T>(a: readonly T[], b: readonly T[], isSame: (a: T, b: T) => boolean): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index] || isSame(item, b[index] as T));
}
