import type { HistoryEntry } from '../../api/history.ts';
import { describeEntry, subjectOf } from './format.ts';

/** Entries of one kind that came together, newest first: a thousand joins are one line. */
export interface ActivityGroup {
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
export function activityOf(entries: readonly HistoryEntry[], max: number): ActivityGroup[] {
  const found: { group: ActivityGroup; subjects: string[]; oldest: number }[] = [];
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
      if (entry.by !== last.group.entry.by) {
        last.group = { ...last.group, entry: withoutReporter(last.group.entry) };
      }
      continue;
    }
    if (found.length === max) break;
    const subjects = [subject];
    found.push({ group: { key: entry.id, type: entry.type, at, entry, subjects }, subjects, oldest: at });
  }
  return found.map(({ group }) => group);
}

function withoutReporter({ by: _by, ...entry }: HistoryEntry): HistoryEntry {
  return entry;
}

function belongs(entry: HistoryEntry, at: number, last: { group: ActivityGroup; oldest: number }): boolean {
  const { type, entry: newest } = last.group;
  if (entry.type !== type || last.oldest - at > BURST_MS || entry.ok !== newest.ok) return false;
  if (describeEntry(withoutReporter(entry)) !== describeEntry(withoutReporter(newest))) return false;
  // An entry without a subject only counts the entries that were dropped in a flood.
  if (subjectOf(entry) === '' || last.group.subjects.includes('')) return false;
  // Who told of a member does not matter here; who sent an event does.
  return entry.name === undefined || entry.by === newest.by;
}
