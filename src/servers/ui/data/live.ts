import { batch } from '@preact/signals';
import type { ClusterHealth, HealthRecord, MemberListRecord } from '../../../api/health.ts';
import type { EventList, HistoryEntry } from '../../../api/history.ts';
import type { JobList } from '../../../api/jobs.ts';
import type { PublicHandlerStatus, PublicRendererStatus } from '../../../api/public-status.ts';
import type { ServiceList } from '../../../api/services.ts';
import type { SettingList } from '../../../api/settings.ts';
import { LANE_TYPES } from '../model/lanes.ts';
import { withEntries } from '../model/members.ts';
import { DeniedError, read } from './api.ts';
import {
  ahead,
  answer,
  areProblemsPaused,
  areProblemsStale,
  areServicesStale,
  clusterHealth,
  handlers,
  health,
  isDisconnected,
  jobs,
  link,
  now,
  past,
  recent,
  releases,
  renderers,
  services,
  settings,
  view,
} from './state.ts';
import { follow } from './stream.ts';

/** The number of history entries kept for the lanes (per-member timelines) and for the activity list. */
const MAX_PAST_ENTRIES = 20_000;
const MAX_RECENT_ENTRIES = 400;

/**
 * The polling interval for coordinates, round-trip times and health. These values must be polled, because no history
 * entry is created when the values change.
 */
const REFRESH_MS = 15_000;
/**
 * A new history entry triggers a refresh after this delay. Entries arrive in bursts, and the delay lets one refresh
 * cover a whole burst.
 */
const SETTLE_MS = 400;
/** The polling interval for the progress of runs, while the Jobs view shows a run that is in progress. */
const PROGRESS_MS = 1000;
const TICK_MS = 5000;
const MIN_RETRY_MS = 1000;
const MAX_RETRY_MS = 5000;

/** The agent reuses the members' answers for a few seconds, so the problems are polled for this long after an entry. */
const RECHECK_MS = 9000;

/** A hidden page asks for the problems only up to this many members, because the agent contacts each of them. */
const MAX_MEMBERS_WHILE_HIDDEN = 200;

/** The time of the agent's last response or heartbeat, on its clock. */
let heardAt = 0;
let settling = false;
let lastEntryAt = Number.NEGATIVE_INFINITY;

/** Aborts when a request fails, so that everything is loaded again. */
let connection = new AbortController();
let problemsRequest: Promise<void> | undefined;

/**
 * The pause between requests for the service catalog grows with the size of the catalog. Otherwise, in a busy cluster,
 * the agent would send megabytes several times per second. The pause is 4 seconds for 20,000 instances.
 */
const PAUSE_MS_PER_INSTANCE = 0.2;
const MAX_PAUSE_MS = 10_000;

let ready: Promise<void> = Promise.resolve();
let queued: Promise<void> | undefined;

/** Keeps the state in sync with the agent while the page is open. */
export async function keepUp(): Promise<never> {
  setInterval(tick, TICK_MS);
  setInterval(recheckProblems, TICK_MS);
  setInterval(() => void refresh(), REFRESH_MS);
  document.addEventListener('visibilitychange', () => void loadProblems());
  // A browser can suspend a hidden page, which then keeps its title.
  document.addEventListener('freeze', pauseProblems);
  document.addEventListener('resume', () => void loadProblems());
  void followProgress();
  for (let wait = MIN_RETRY_MS; ; wait = Math.min(wait * 1.6, MAX_RETRY_MS)) {
    try {
      connection = new AbortController();
      const last = await loadAll();
      connection.signal.throwIfAborted();
      link.value = { state: 'live', since: now.value };
      wait = MIN_RETRY_MS;
      await follow(last, take, connection.signal);
    } catch (error) {
      lose(error);
    }
    // The page reloads after the user enters the token.
    if (link.value.state === 'locked') await new Promise(() => {});
    await new Promise((resolve) => setTimeout(resolve, wait));
  }
}

async function followProgress(): Promise<never> {
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, PROGRESS_MS));
    const isWatched = view.value === 'Jobs' && link.value.state === 'live' && !document.hidden;
    if (isWatched && jobs.value?.runs.some(({ state }) => state === 'running')) await loadJobs().catch(lose);
  }
}

/** Polls the problems and the releases while they are changing. A deploy may add nothing to this agent's history. */
function recheckProblems(): void {
  const isDeploying = releases.value.some(({ verdict }) => verdict === 'deploying');
  const isChanging = isDeploying || performance.now() - lastEntryAt < RECHECK_MS;
  if (isChanging && link.value.state === 'live') void loadProblems();
}

async function loadJobs(): Promise<void> {
  const list = await read<JobList>('v1/jobs');
  batch(() => {
    tick();
    jobs.value = list;
  });
}

function tick(): void {
  now.value = Date.now() + ahead.value;
}

function lose(error: unknown): void {
  connection.abort(error);
  const since = heardAt;
  if (!(error instanceof DeniedError)) link.value = { state: 'lost', since };
  else link.value = { state: error.asksToken ? 'locked' : 'denied', since, why: error.message };
}

/** Loads all state from the agent, and returns the id of the last history entry. */
async function loadAll(): Promise<number> {
  const problems = loadProblems();
  const [lanes, newest] = await Promise.all([
    read<EventList>(`v1/events?type=${LANE_TYPES.join()}&limit=${MAX_PAST_ENTRIES}`),
    read<EventList>(`v1/events?limit=${MAX_RECENT_ENTRIES}`),
    // Load the services first, so that the headline never reports a healthy cluster before the health of the services
    // is known.
    loadServices().then(loadMembers),
    loadRest(),
    // A silent member delays the problems. That must not delay a new page, but old problems must not pass for current.
    isDisconnected.value ? problems : undefined,
  ]);
  batch(() => {
    past.value = lanes.events;
    recent.value = newest.events;
  });
  // Resume from the lower id, so that the live stream delivers any entries added between the two responses.
  return Math.min(lanes.last, newest.last);
}

function take(entries: readonly HistoryEntry[]): void {
  heardAt = Date.now() + ahead.value;
  if (entries.length === 0) return;
  const lanes = entries.filter(({ type }) => LANE_TYPES.includes(type));
  batch(() => {
    tick();
    recent.value = joined(recent.value, entries, MAX_RECENT_ENTRIES);
    if (lanes.length === 0) return;
    past.value = joined(past.value, lanes, MAX_PAST_ENTRIES);
    if (answer.value !== undefined) {
      answer.value = { ...answer.value, members: withEntries(answer.value.members, lanes) };
    }
  });
  lastEntryAt = performance.now();
  if (settling) return;
  settling = true;
  setTimeout(() => {
    settling = false;
    void refresh();
  }, SETTLE_MS);
}

function joined(
  before: readonly HistoryEntry[],
  entries: readonly HistoryEntry[],
  max: number,
): readonly HistoryEntry[] {
  const last = before.at(-1)?.id ?? 0;
  return [...before, ...entries.filter(({ id }) => id > last)].slice(-max);
}

/** Reloads the polled data. */
async function refresh(): Promise<void> {
  if (link.value.state !== 'live') return;
  await Promise.all([loadMembers(), loadRest(), loadServices(), loadProblems()]).catch(lose);
}

async function loadMembers(): Promise<void> {
  const next = await read<MemberListRecord>('v1/members');
  heardAt = Date.parse(next.now);
  ahead.value = heardAt - Date.now();
  // Reapply streamed history entries that are newer than the fetched member list.
  const newer = past.value.filter(({ at }) => at > next.now);
  batch(() => {
    tick();
    answer.value = { ...next, members: withEntries(next.members, newer) };
    link.value = { ...link.value, since: now.value };
  });
}

async function loadRest(): Promise<void> {
  const [well, files, runs, values] = await Promise.all([
    read<HealthRecord>('v1/health'),
    read<{ readonly renderers: readonly PublicRendererStatus[] }>('v1/renderers'),
    read<{ readonly handlers: readonly PublicHandlerStatus[] }>('v1/handlers'),
    read<SettingList>('v1/settings'),
    loadJobs(),
  ]);
  batch(() => {
    health.value = well;
    renderers.value = files.renderers;
    handlers.value = runs.handlers;
    settings.value = values;
  });
}

/** Loads the problems of all members. Never rejects. */
async function loadProblems(): Promise<void> {
  if (isTooLargeToWatch()) return pauseProblems();
  problemsRequest ??= fetchProblems();
  await problemsRequest;
}

function isTooLargeToWatch(): boolean {
  return document.hidden && (answer.value?.members.length ?? 0) > MAX_MEMBERS_WHILE_HIDDEN;
}

function pauseProblems(): void {
  areProblemsPaused.value = true;
}

async function fetchProblems(): Promise<void> {
  try {
    const report = await read<ClusterHealth>('v1/cluster-health');
    batch(() => {
      clusterHealth.value = report;
      areProblemsStale.value = false;
      areProblemsPaused.value = isTooLargeToWatch();
    });
  } catch {
    areProblemsStale.value = true;
  } finally {
    problemsRequest = undefined;
  }
}

/** Reloads the services. Only one request runs at a time, and all calls made in the meantime share the next request. */
function loadServices(): Promise<void> {
  if (queued !== undefined) return queued;
  queued = ready.then(fetchServices);
  ready = queued.then(pause);
  return queued;
}

async function fetchServices(): Promise<void> {
  queued = undefined;
  const list = await read<ServiceList>('v1/services').catch(() => undefined);
  batch(() => {
    areServicesStale.value = list === undefined;
    if (list !== undefined) services.value = list.services;
  });
}

function pause(): Promise<void> {
  const instances = services.value.reduce((sum, { total }) => sum + total, 0);
  const ms = Math.min(MAX_PAUSE_MS, instances * PAUSE_MS_PER_INSTANCE);
  return new Promise((resolve) => setTimeout(resolve, ms));
}
