import type { HistoryEntry } from '../../../api/history.ts';
import { JOBS_TAG } from '../../../api/jobs.ts';
import { NEVER_PASSED_TAG } from '../../../api/service.ts';
import { isInternalTag, SERVICES_TAG } from '../../../api/services.ts';
import { describeServiceChange } from './service-status.ts';

const DAY_MS = 86_400_000;

const clock = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' });
const clockWithSeconds = new Intl.DateTimeFormat('en-GB', {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
});
const weekday = new Intl.DateTimeFormat('en-GB', { weekday: 'short' });
const date = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });

/** `14:02`, `Mon 14:02` or `3 Dec`, depending on how long ago the time is. */
export function timeOf(at: number, now: number): string {
  if (new Date(at).toDateString() === new Date(now).toDateString()) return clock.format(at);
  return now - at < 6 * DAY_MS ? `${weekday.format(at)} ${clock.format(at)}` : date.format(at);
}

/** Formats a time as `14:02`, `Mon` or `3 Dec`, to fit a list column. */
export function briefTimeOf(at: number, now: number): string {
  if (now - at < DAY_MS / 2) return clock.format(at);
  return now - at < 6 * DAY_MS ? weekday.format(at) : date.format(at);
}

/** Formats a date as `Mon 21`. */
export function dayOf(at: number): string {
  return `${weekday.format(at)} ${new Date(at).getDate()}`;
}

export function exactTimeOf(at: number): string {
  return clockWithSeconds.format(at);
}

/** Formats a duration as `40 s`, `12 min`, `3 h` or `5 days`. */
export function spanOf(ms: number): string {
  const seconds = Math.max(0, ms / 1000);
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 36 * 3600) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

/** Formats a round-trip time as `0.4 ms` or `84 ms`. */
export function rttOf(ms: number): string {
  return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
}

export function countOf(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;
}

/** Turns a lowercase phrase from the agent into a sentence. */
export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? '' : '.');
}

/** Formats names as `a`, `a and b` or `a, b and 3 more`. */
export function listOf(names: readonly string[], max = 3): string {
  if (names.length === 1) return names[0] ?? '';
  const shown = names.length > max ? names.slice(0, max - 1) : names.slice(0, -1);
  const last =
    names.length > max ? `${(names.length - shown.length).toLocaleString('en')} more` : names.at(-1);
  return `${shown.join(', ')} and ${last}`;
}

/** Returns the names of the changed tags for display. Users do not need to know the names of internal tags. */
function changedNames(changed: readonly string[]): string[] {
  const names = new Map([
    [SERVICES_TAG, 'its services'],
    [NEVER_PASSED_TAG, 'its checks'],
    [JOBS_TAG, 'its jobs'],
  ]);
  const nameOf = (tag: string): string => names.get(tag) ?? 'its duties';
  return [...new Set(changed.map((tag) => (isInternalTag(tag) ? nameOf(tag) : tag)))];
}

/** The phrase for each outcome of a successful render. */
const RENDER_PHRASES = new Map<string | undefined, string>([
  ['created', 'wrote its file'],
  ['replaced', 'wrote its file'],
  ['in-place', 'wrote its file'],
  ['confirmed', 'found its file up to date and finished an interrupted reload'],
]);

/**
 * Describes a history entry as a phrase that follows the name of the entry's subject. The entry's `text` field is the
 * agent's own description.
 */
export function describeEntry(entry: HistoryEntry): string {
  // The time beside such an entry is not the time of the change.
  return phraseOf(entry) + (entry.unobserved === true ? ' (found after this agent started)' : '');
}

function phraseOf(entry: HistoryEntry): string {
  const { type, by, text = '', ok, exit, changed = [] } = entry;
  switch (type) {
    case 'start':
      return text === '' ? 'this agent started' : `this agent started; ${text}`;
    case 'stop':
      return `this agent stopped ${text}`;
    case 'join':
      return 'joined';
    case 'leave':
      return entry.proof === 'force-leave' ? 'is marked as left by force-leave' : 'left';
    case 'failed':
      return 'failed';
    case 'reap':
      return 'was removed from the member list';
    case 'update':
      return (
        describeServiceChange(entry) ||
        (changed.length === 0 ? 'changed' : `changed ${listOf(changedNames(changed))}`)
      );
    case 'suspect':
    case 'confirm':
      return by === undefined ? 'is suspected' : `is suspected by ${by}`;
    case 'refute':
      return 'refuted the suspicion';
    case 'accused':
      return 'suspected this node, which refuted the suspicion';
    case 'conflict':
      return 'has a name conflict: two nodes use this name';
    case 'event':
    case 'query':
      return by === undefined ? type : `${type} from ${by}`;
    case 'handler':
    case 'renderer':
      if (ok === false) return `failed${exit === undefined ? '' : `: ${exit}`}`;
      return type === 'handler' ? 'ran' : (RENDER_PHRASES.get(exit) ?? 'ran');
    case 'hold':
      return `is held: ${text.replace(/^(?:handler|renderer): /, '')}`;
    case 'release':
      return 'is no longer held';
    case 'network':
    case 'network-ok':
    case 'speaks':
    case 'stalled':
    case 'check':
    case 'duty':
    case 'job':
    case 'setting':
      return text;
    case 'maint':
      return `maintenance ${text}`;
  }
}

/**
 * Returns only the history entries about this member. The agent's response also includes entries in which this member
 * reported on other members.
 */
export function entriesAbout(name: string, entries: readonly HistoryEntry[]): readonly HistoryEntry[] {
  return entries.filter(({ type, node, by }) => (type === 'query' ? by : node) === name);
}

/** Converts a phrase of `describeEntry` for several subjects. */
export function pluralPhrase(phrase: string): string {
  const own = phrase.replace(/^is /, 'are ').replace(/^has /, 'have ').replace(/^was /, 'were ');
  return own.replace(' its file', ' their files').replace(/ its (?=services|checks|jobs|duties)/g, ' their ');
}

export function subjectOf({ type, node, name, by }: HistoryEntry): string {
  return (type === 'accused' ? by : undefined) ?? name ?? node ?? '';
}
