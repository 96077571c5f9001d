import type { JSX } from 'preact';
import type { HistoryEntry } from '../../../api/history.ts';
import { now, recent } from '../data/state.ts';
import { type ActivityGroup, activityOf } from '../model/feed.ts';
import { describeEntry, exactTimeOf, listOf, pluralPhrase, timeOf } from '../model/format.ts';
import { MemberLink } from './list-parts.tsx';
import { StatusIcon } from './status-icon.tsx';

const MAX_LINES = 80;

const SYMBOLS: Partial<Record<HistoryEntry['type'], string>> = {
  start: 'alive',
  stop: 'left',
  join: 'returned',
  leave: 'left',
  failed: 'failed',
  reap: 'left',
  update: 'changed',
  suspect: 'warning',
  confirm: 'warning',
  refute: 'alive',
  accused: 'warning',
  conflict: 'warning',
  speaks: 'warning',
  stalled: 'warning',
  handler: 'event',
  renderer: 'file',
  hold: 'held',
  release: 'file',
  network: 'warning',
  'network-ok': 'alive',
  maint: 'maintenance',
  check: 'changed',
  job: 'active',
  setting: 'changed',
};

export function Activity(): JSX.Element {
  const list = activityOf(recent.value, MAX_LINES);
  return (
    <section class="events" id="events" aria-labelledby="events-title">
      <h2 id="events-title">Events</h2>
      {list.length === 0 && <p class="quiet">Nothing has happened yet.</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users scroll it with the arrow keys. */}
      <ol tabIndex={0} aria-labelledby="events-title">
        {list.map((group) => (
          <Line key={group.key} group={group} />
        ))}
      </ol>
    </section>
  );
}

function Line({ group }: { group: ActivityGroup }): JSX.Element {
  const { type, at, entry, subjects } = group;
  const symbol = entry.state === 'succeeded' ? 'done' : SYMBOLS[type];
  const shape = entry.ok === false ? 'failed' : (symbol ?? 'event');
  const isToday = now.value - at < 12 * 3_600_000;
  return (
    <li class={type}>
      <time dateTime={entry.at} title={entry.at}>
        {isToday ? exactTimeOf(at) : timeOf(at, now.value)}
      </time>
      <StatusIcon shape={shape} />
      <EntryText entry={entry} subjects={subjects} />
    </li>
  );
}

function EntryText({ entry, subjects }: { entry: HistoryEntry; subjects: readonly string[] }): JSX.Element {
  const { node } = entry;
  const who = listOf(subjects);
  // During a flood of events, the agent records some entries and only counts the rest. An entry without a subject
  // reports that count.
  const isCount = who === '' && entry.type !== 'start' && entry.type !== 'stop';
  const phrase = (isCount ? entry.text : undefined) ?? describeEntry(entry);
  return (
    <span>
      {node !== undefined && subjects.length === 1 && entry.name === undefined ? (
        <MemberLink name={who} />
      ) : (
        <b>{who}</b>
      )}{' '}
      {subjects.length > 1 ? pluralPhrase(phrase) : phrase}
    </span>
  );
}
