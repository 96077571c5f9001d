import type { HistoryEntry } from '../../events/history.ts';
import { phraseOf, subjectOf } from './words.ts';

/** Entries of one kind that came together, newest first: a thousand joins are one line. */
export interface Happening {
  readonly key: number;
  readonly type: HistoryEntry['type'];
  readonly at: number;
  /** Its newest entry. */
  readonly entry: HistoryEntry;
  readonly subjects: readonly string[];
}

/** Entries this close together belong to one burst. */
const BURST_MS = 5000;

/** The newest things that happened. */
export function happeningsOf(entries: readonly HistoryEntry[], most: number): Happening[] {
  const found: { happening: Happening; subjects: string[]; oldest: number }[] = [];
  for (let index = entries.length - 1; index >= 0; index -= 1) {
    const entry = entries[index];
    if (entry === undefined) continue;
    const at = Date.parse(entry.at);
    const last = found.at(-1);
    const subject = subjectOf(entry);
    if (last !== undefined && belongs(entry, at, last)) {
      if (!last.subjects.includes(subject)) last.subjects.push(subject);
      last.oldest = at;
      // One reporter must not be named for what several reported.
      if (entry.by !== last.happening.entry.by) {
        last.happening = { ...last.happening, entry: withoutReporter(last.happening.entry) };
      }
      continue;
    }
    if (found.length === most) break;
    const subjects = [subject];
    found.push({ happening: { key: entry.id, type: entry.type, at, entry, subjects }, subjects, oldest: at });
  }
  return found.map(({ happening }) => happening);
}

function withoutReporter({ by: _by, ...entry }: HistoryEntry): HistoryEntry {
  return entry;
}

function belongs(entry: HistoryEntry, at: number, last: { happening: Happening; oldest: number }): boolean {
  const { type, entry: newest } = last.happening;
  if (entry.type !== type || last.oldest - at > BURST_MS || entry.ok !== newest.ok) return false;
  if (phraseOf(withoutReporter(entry)) !== phraseOf(withoutReporter(newest))) return false;
  // An entry without a subject only counts the entries that were dropped in a flood.
  if (subjectOf(entry) === '' || last.happening.subjects.includes('')) return false;
  // Who told of a member does not matter here; who sent an event does.
  return entry.name === undefined || entry.by === newest.by;
}
