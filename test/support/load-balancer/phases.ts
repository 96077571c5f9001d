import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../until.ts';
import { type Asked, BALANCER, MAX_CHANGE_MS, type Site } from './site.ts';

/** The phases of a test of the site, and their effect on the client's requests. */

/** After each outcome, the client keeps sending requests for this long. They count towards the phase. */
const AFTER_MS = 700;

/**
 * A request may still fail this long after the reload that removed its server, because the old worker had
 * accepted it.
 */
const OLD_WORKER_MS = 300;

/** The site's web servers, and their two halves. */
export const WEBS = Array.from({ length: 10 }, (_, at) => `web${at}`);
export const BLUE = WEBS.slice(0, 5);
export const GREEN = WEBS.slice(5);

/** Returns all web servers except those in `gone`. */
export function without(...gone: readonly string[]): string[] {
  return WEBS.filter((web) => !gone.includes(web));
}

export async function changeRole(at: Site, webs: readonly string[], role: string): Promise<void> {
  const tags = new Map([['role', role]]);
  await Promise.all(webs.map((web) => at.rpc(web, (client) => client.updateTags(tags))));
}

/** The period that covers one event. Timestamps are in milliseconds since the epoch. */
export interface Phase {
  readonly name: string;
  readonly from: number;
  readonly to: number;
  /** The time from the event until the balancer's file was correct. */
  readonly tookMs: number;
}

export interface Outcome extends Phase {
  readonly asked: number;
  readonly failures: readonly Asked[];
  readonly slowestMs: number;
  /** Milliseconds from the event to each reload. */
  readonly reloads: readonly number[];
  /** The servers that answered the last requests. */
  readonly answering: ReadonlySet<string>;
}

/** Runs `event`, which must resolve once its outcome is visible. */
export async function phase(name: string, event: () => Promise<unknown>): Promise<Phase> {
  const from = Date.now();
  await event();
  const tookMs = Date.now() - from;
  await sleep(AFTER_MS);
  return { name, from, to: Date.now(), tookMs };
}

/** Summarizes the requests and reloads of a phase. Call it after all of the phase's requests have ended. */
export function outcomeOf(site: Site, one: Phase): Outcome {
  const mine = site.asked.filter(({ at }) => at >= one.from && at < one.to);
  return {
    ...one,
    asked: mine.length,
    failures: mine.filter(({ by }) => by === undefined),
    slowestMs: mine.reduce((max, { tookMs }) => Math.max(max, tookMs), 0),
    reloads: reloadsOf(site, one),
    answering: new Set(mine.slice(-10).flatMap(({ by }) => (by === undefined ? [] : [by]))),
  };
}

function reloadsOf(site: Site, { from, to }: Phase): number[] {
  return site
    .versions()
    .filter(({ at }) => at >= from && at < to)
    .map(({ at }) => at - from);
}

/**
 * Returns one line per request that should not have failed. The only excuse is a server's death. It covers
 * the requests in flight, and those that started before the file without that server was reloaded.
 */
export function lostRequests(outcomes: readonly Outcome[], isDeath: (name: string) => boolean): string[] {
  return outcomes.flatMap((one, at) => {
    const next = outcomes[at + 1];
    const deathAt = next !== undefined && isDeath(next.name) ? next.from : Number.POSITIVE_INFINITY;
    const lost = isDeath(one.name) ? failuresAfterReload(one) : one.failures;
    return lost
      .filter((request) => request.at + request.tookMs < deathAt)
      .map((request) => `${one.name}: ${request.trouble}, begun ${request.at - one.from} ms after`);
  });
}

/** A phase that waits for the old workers to exit excuses failures until then, however slow the reload is. */
function failuresAfterReload({ failures, reloads, from, tookMs }: Outcome): readonly Asked[] {
  const last = reloads.at(-1);
  if (last === undefined) return failures;
  return failures.filter(({ at }) => at > from + Math.max(last + OLD_WORKER_MS, tookMs));
}

/** Validates each applied version of the configuration with HAProxy, and returns the errors. */
export function invalidVersions(site: Site, haproxy: string): string[] {
  return site.versions().flatMap(({ path }) => {
    const { status, stderr, stdout } = spawnSync(haproxy, ['-c', '-f', path], { encoding: 'utf8' });
    return status === 0 ? [] : [`${path}: ${stdout}${stderr}`];
  });
}

export async function held(site: Site): Promise<string[]> {
  const [record] = await site.rpc(BALANCER, (client) => client.renderers());
  return record?.holds.map(({ guard }) => guard) ?? [];
}

/** Waits until the balancer's file lists exactly these servers. */
export function listed(site: Site, wanted: readonly string[]): Promise<true> {
  const text = [...wanted].sort().join(' ');
  return until(`the file lists ${text}`, () => site.servers().sort().join(' ') === text, MAX_CHANGE_MS);
}

export function report(outcomes: readonly Outcome[]): string {
  const head = ['what happens', 'requests', 'failed', 'slowest, ms', 'right after, ms', 'reloads after, ms'];
  const rows = outcomes.map((one) => [
    one.name,
    String(one.asked),
    failuresText(one),
    one.slowestMs.toFixed(0),
    String(one.tookMs),
    one.reloads.length === 0 ? 'none' : one.reloads.join(', '),
  ]);
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(head), '| --- | ---: | ---: | ---: | ---: | ---: |', ...rows.map(line)].join('\n');
}

function failuresText({ failures, from }: Outcome): string {
  if (failures.length === 0) return '0';
  const times = failures.map(({ at }) => at - from);
  const why = [...new Set(failures.map(({ trouble }) => trouble))].join(', ');
  return `${failures.length} (${why}), begun ${Math.min(...times)} to ${Math.max(...times)} ms after`;
}
