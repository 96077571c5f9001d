import type { HistoryEntry } from '../../../api/history.ts';
import { describeEntry, subjectOf } from './format.ts';

/**
 * A burst of history entries of one type, newest first. The burst is shown as one line, even if the burst has
 * a thousand joins.
 */
export interface ActivityGroup {
  readonly key: number;
  readonly type: HistoryEntry['type'];
  readonly at: number;
  /** The newest entry in the group. */
  readonly entry: HistoryEntry;
  readonly subjects: readonly string[];
}

/** Entries at most this far apart in time belong to the same burst. */
const BURST_MS = 5000;

export function activityOf(entries: readonly HistoryEntry[], max: number): ActivityGroup[] {
  const found: { group: ActivityGroup; subjects: string[]; oldest: number }[] = [];
  for (let index = entries.length - 1; index >= 0; index -= 1) {
    const entry = entries[index];
    if (entry === undefined || (entry.type === 'renderer' && entry.ok && entry.exit === 'unchanged'))
      continue;
    const at = Date.parse(entry.at);
    const last = found.at(-1);
    const subject = subjectOf(entry);
    if (last !== undefined && belongs(entry, at, last)) {
      if (!last.subjects.includes(subject)) last.subjects.push(subject);
      last.oldest = at;
      // If several members reported the entries of a group, do not attribute the group to a single reporter.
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
  // Never group an entry without a subject. Such an entry only reports how many entries were rate-limited.
  if (subjectOf(entry) === '' || last.group.subjects.includes('')) return false;
  // Membership entries are grouped regardless of which member reported them. Events are grouped only if they have the
  // same sender.
  return entry.name === undefined || entry.by === newest.by;
}
