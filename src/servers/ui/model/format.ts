import type { ClusterProblem, HealthProblem, MemberRecord } from '../../../api/health.ts';
import type { HistoryEntry } from '../../../api/history.ts';
import { JOBS_TAG } from '../../../api/jobs.ts';
import { NEVER_PASSED_TAG } from '../../../api/service.ts';
import { isInternalTag, SERVICES_TAG, type ServiceRecord } from '../../../api/services.ts';
import { describeServiceChange, serviceStatusOf } from './service-status.ts';
import { failingByMember } from './services.ts';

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

export interface Headline {
  /** The problem that needs attention; absent if the cluster is healthy. */
  readonly problem?: string;
  readonly rest: string;
}

export function headlineOf(
  members: readonly MemberRecord[],
  problems: readonly HealthProblem[] = [],
  services: readonly ServiceRecord[] = [],
  reported: readonly ClusterProblem[] = [],
): Headline {
  const failed = members
    .filter(({ status, expected_back }) => status === 'failed' && expected_back !== false)
    .map(({ name }) => name);
  const alive = members.filter(({ status }) => status === 'alive').length;
  const unfit = members.map((member) => ({ name: member.name, unfit: serviceStatusOf(member) }));
  const failing = unfit.filter((each) => each.unfit === 'failing').map(({ name }) => name);
  const inMaintenance = unfit.filter((each) => each.unfit === 'maintenance').length;
  const failingServices = failingByMember(
    services.filter(({ healthy }) => healthy > 0),
    [...failed, ...failing],
  );
  const described = new Set([...failed, ...failing, ...failingServices.keys()]);
  const error = [
    ...(failed.length === 0 ? [] : [`${namesText(failed)} failed.`]),
    ...(failing.length === 0 ? [] : [`The checks of ${namesText(failing)} are failing.`]),
    ...serviceProblems(services, failingServices),
    ...problems.filter(({ what }) => what === 'duty').map(({ duty }) => `Duty ${duty} has no owner.`),
    ...new Set(
      problems.filter(({ what }) => what === 'duty-script').map(({ duty }) => `Duty ${duty} is failing.`),
    ),
    ...reportedProblems(reported, described),
  ].join(' ');
  const maintenance = inMaintenance === 0 ? '' : `, ${inMaintenance.toLocaleString('en')} in maintenance`;
  return {
    ...(error !== '' && { problem: error }),
    rest: `${aliveText(members, alive, error !== '')}${maintenance}.`,
  };
}

/** The headline has its own words for these kinds of problem. */
const DESCRIBED_KINDS = ['maint', 'check', 'service', 'duty', 'duty-script'];

/** Omits the members that the headline has already `described`, so that it names each member once. */
function reportedProblems(problems: readonly ClusterProblem[], described: ReadonlySet<string>): string[] {
  const others = problems.filter(({ what }) => !DESCRIBED_KINDS.includes(what));
  const all = [...new Set(others.flatMap(({ members = [] }) => members))];
  const names = all.filter((name) => !described.has(name));
  const also = names.length < all.length ? 'also ' : '';
  return [
    ...(names.length === 0 ? [] : [`Problems ${also}on ${namesText(names)}.`]),
    ...(problems.some(({ what }) => what === 'silent') ? ['Not all members answer.'] : []),
  ];
}

/** Describes the services that are down or failing. `failing` has the failing services of each member. */
function serviceProblems(
  services: readonly ServiceRecord[],
  failing: ReadonlyMap<string, readonly string[]>,
): string[] {
  const down = services.filter(({ healthy }) => healthy === 0).map(({ name }) => name);
  const names = [...new Set([...failing.values()].flat())].sort();
  const subject = (list: readonly string[]): string => {
    if (list.length === 1) return `Service ${list[0]} is`;
    return list.length > 3 ? `${countOf(list.length, 'service')} are` : `Services ${listOf(list)} are`;
  };
  return [
    ...(down.length === 0 ? [] : [`${subject(down)} down.`]),
    ...(names.length === 0 ? [] : [`${subject(names)} failing on ${namesText([...failing.keys()])}.`]),
  ];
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

function namesText(names: readonly string[]): string {
  return names.length > 3 ? countOf(names.length, 'member') : listOf(names);
}

/** Summarizes how many members are alive, without a final period. */
function aliveText(members: readonly MemberRecord[], alive: number, hasProblem: boolean): string {
  if (members.some(({ status }) => status === 'failed'))
    return `${alive.toLocaleString('en')} of ${members.length.toLocaleString('en')} alive`;
  if (members.length === 0) return 'No member is known yet';
  if (members.length === 1) return `${hasProblem ? 'This node' : members[0]?.name} is alone`;
  if (alive === members.length) return `All ${alive.toLocaleString('en')} members are alive`;
  return `${countOf(alive, 'member')} alive, none failed`;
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
