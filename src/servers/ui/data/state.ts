import { batch, computed, signal } from '@preact/signals';
import { diagnose, withoutRunningDrains } from '../../../api/diagnosis.ts';
import type { ClusterHealth, HealthRecord, MemberListRecord, MemberRecord } from '../../../api/health.ts';
import type { HistoryEntry } from '../../../api/history.ts';
import type { JobList } from '../../../api/jobs.ts';
import type { PublicHandlerStatus, PublicRendererStatus } from '../../../api/public-status.ts';
import type { ServiceRecord } from '../../../api/services.ts';
import type { SettingList } from '../../../api/settings.ts';
import { type Headline, headlineOf } from '../model/headline.ts';
import { type MemberHistories, memberHistoriesOf } from '../model/lanes.ts';
import { factsOf, inOrder, problemsByMember, statusLabelOf } from '../model/members.ts';
import { finder, findServices, namedFirst, wordFor } from '../model/search.ts';
import { isOut, serviceStatusOf } from '../model/service-status.ts';
import { failingByMember, summariesOf } from '../model/services.ts';
import { defaultHours, HOUR_MS, MIN_HOURS } from '../model/time-range.ts';

/**
 * The connection to the agent. `since` is the time of the agent's last response. `locked` means that the agent requires
 * a token.
 */
export interface Link {
  readonly state: 'starting' | 'live' | 'lost' | 'locked' | 'denied';
  readonly since: number;
  /** The agent's reason for denying access. */
  readonly why?: string;
}

/** Data from the agent. Only `live.ts` writes these signals. */
export const link = signal<Link>({ state: 'starting', since: 0 });
export const answer = signal<MemberListRecord | undefined>(undefined);
export const services = signal<readonly ServiceRecord[]>([]);
/** True if the last request for the services failed. */
export const areServicesStale = signal(false);
export const jobs = signal<JobList | undefined>(undefined);
export const settings = signal<SettingList | undefined>(undefined);
export const health = signal<HealthRecord | undefined>(undefined);
export const clusterHealth = signal<ClusterHealth | undefined>(undefined);
/** True if the last request for the problems of all members failed. */
export const areProblemsStale = signal(false);
/** True if the page has stopped asking for the problems while it was hidden, and has no new answer yet. */
export const areProblemsPaused = signal(false);
export const renderers = signal<readonly PublicRendererStatus[] | undefined>(undefined);
export const handlers = signal<readonly PublicHandlerStatus[] | undefined>(undefined);
/** The history entries from which lanes (per-member timelines) are built, oldest first. */
export const past = signal<readonly HistoryEntry[]>([]);
/** The newest entries of all kinds, oldest first. */
export const recent = signal<readonly HistoryEntry[]>([]);
/** How many milliseconds the agent's clock is ahead of the browser's. */
export const ahead = signal(0);
/** The current time on the agent's clock, which is the reference for all other times. Updated every few seconds. */
export const now = signal(Date.now());

/** View options. The options are stored in the URL, so that they survive a reload. */
export const query = signal('');
export const status = signal('');
export const chosenHours = signal<number | undefined>(undefined);
export const selected = signal('');
export const VIEWS = ['Members', 'Services', 'Jobs', 'Settings'] as const;
export type View = (typeof VIEWS)[number];
export const view = signal<View>('Members');
/** The parts of the side column. A narrow screen shows one of them instead of the list. */
export const SIDE_TABS = ['Map', 'Events', 'Node'] as const;
export const sideTab = signal<(typeof SIDE_TABS)[number] | undefined>(undefined);
/** The service whose instances are listed. */
export const openService = signal('');
/** The ID of the run whose targets are listed. */
export const openRun = signal('');

/** A screen that shows one section at a time, as in `narrow.css`. */
export const NARROW_SCREEN = '(max-width: 859px)';

/** Shows a list. The search is cleared, because its words apply only to the previous list. */
export function showView(next: View): void {
  batch(() => {
    if (next !== view.value) query.value = '';
    view.value = next;
    sideTab.value = undefined;
  });
}

/** Lists all members that have a tag, whatever the filters were. */
export function showTagged(key: string, value: string): void {
  batch(() => {
    showView('Members');
    query.value = wordFor(key, value);
    status.value = '';
    // The member's panel would cover the list.
    if (matchMedia(NARROW_SCREEN).matches) selected.value = '';
  });
}

/** For each member, the names of its failing services. */
export const failingServices = computed(() => {
  const hosts = (answer.value?.members ?? []).filter((member) => serviceStatusOf(member) === 'failing');
  return failingByMember(
    services.value,
    hosts.map(({ name }) => name),
  );
});
export const diagnosis = computed(() =>
  diagnose({
    problems: [],
    ...clusterHealth.value,
    members: (answer.value?.members ?? []).map(factsOf),
    services: services.value,
  }),
);
export const releases = computed(() => diagnosis.value.releases);
export const clusterProblems = computed(() => diagnosis.value.unplanned);
/** The problems of the agent that serves the page. */
export const ownProblems = computed(() => {
  const { node = '', problems = [] } = health.value ?? {};
  return withoutRunningDrains(
    problems.map((problem) => ({ ...problem, members: [node] })),
    releases.value,
  );
});
/** For each live member, the problems that it reports. */
export const memberProblems = computed(() => problemsByMember(clusterProblems.value));
export const members = computed<readonly MemberRecord[]>(() =>
  inOrder(answer.value?.members ?? [], failingServices.value, memberProblems.value),
);
export const memberHistories = computed<MemberHistories>(() => memberHistoriesOf(past.value));

const historyMs = computed(() =>
  past.value[0] === undefined ? 0 : now.value - Date.parse(past.value[0].at),
);
export const hours = computed(() => chosenHours.value ?? defaultHours(historyMs.value));

/** The time range of the axis above the member timelines (lanes). */
export const stretch = computed(() => ({ from: now.value - hours.value * HOUR_MS, to: now.value }));

/** The part of the axis in which lanes are drawn: from the start of the history to the agent's last response. */
export const recorded = computed(() => {
  const { from, to } = stretch.value;
  return {
    from: Math.max(from, to - Math.max(historyMs.value, MIN_HOURS * HOUR_MS)),
    to: isDisconnected.value ? Math.min(link.value.since, to) : to,
  };
});

/** Members that match the search, regardless of status. */
export const found = computed(() =>
  namedFirst(query.value, members.value.filter(finder(query.value, services.value)), ({ name }) => name),
);

/** Members that have the status `failed` now, or that failed within the displayed time range. */
export const unstable = computed(() => {
  const { from } = stretch.value;
  const names = new Set<string>();
  for (const [name, entries] of memberHistories.value.of) {
    if (entries.some(({ type, at }) => type === 'failed' && Date.parse(at) >= from)) names.add(name);
  }
  for (const member of members.value) if (member.status === 'failed') names.add(member.name);
  return names;
});

export const shown = computed(() => {
  const wanted = status.value;
  if (wanted === '') return found.value;
  if (wanted === 'troubled') return found.value.filter(({ name }) => unstable.value.has(name));
  if (wanted === 'service-failing') return found.value.filter(({ name }) => failingServices.value.has(name));
  if (wanted === 'out') return found.value.filter(isOut);
  return found.value.filter((member) => statusLabelOf(member) === wanted);
});

export const shownServices = computed(() =>
  summariesOf(findServices(query.value, services.value, members.value)),
);

/** True if the page has lost the agent, or the agent denies access. */
export const isDisconnected = computed(() => link.value.state !== 'starting' && link.value.state !== 'live');

/** True if the member list, the services or the problems may be out of date. */
export const stale = computed(
  () =>
    isDisconnected.value ||
    areServicesStale.value ||
    areProblemsStale.value ||
    (answer.value?.warnings.length ?? 0) > 0,
);

/** False until the problems have loaded. The page must not say that all is well before then. */
export const areProblemsKnown = computed(() => clusterHealth.value !== undefined && !areProblemsPaused.value);

export const headline = computed((): Headline => {
  if (answer.value === undefined)
    return { rest: link.value.state === 'starting' ? 'Connecting to the agent…' : 'No data yet.' };
  const text = headlineOf(diagnosis.value, members.value, services.value);
  return areProblemsKnown.value || text.problem !== undefined ? text : { rest: 'Checking for problems…' };
});
