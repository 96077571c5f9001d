import { randomBytes } from 'node:crypto';
import { messageOf } from '../../../src/base/errors.ts';
import type { KeyRequest } from '../../../src/base/requests.ts';
import { sleep } from '../../bench/fleet.ts';
import { type Host, isRunning, type Session, type Site } from './site.ts';
import type { Judge, Tally } from './verify.ts';

/** What happens to the cluster: one step at a time, drawn by weight. */

type Step = (site: Site, judge: Judge, counts: Tally) => Promise<void>;

const KEY_TRIES = 20;
const QUERY_MS = 5_000;
let events = 0;

/** One of `items`, which must not be empty. */
export function pick<T>(items: readonly T[]): T {
  return items[Math.floor(Math.random() * items.length)] as T;
}

/** Few short, some long: agents come back at once as well as after everybody has given them up. */
function awayMs(): number {
  return 100 * 900 ** Math.random();
}

/** The agents that may end now: two thirds go on. */
function mortal(site: Site): Session[] {
  const settled = site.settled(10_000);
  return settled.length > (site.hosts.length * 2) / 3 ? settled : [];
}

async function end(site: Site, counts: Tally, ways: readonly Parameters<Site['end']>[1][]): Promise<void> {
  const candidates = mortal(site);
  if (candidates.length === 0) return;
  const session = pick(candidates);
  const how = pick(ways);
  counts.add(how === 'leave' || how === 'SIGINT' ? 'leaves' : 'kills');
  session.host.backAt = Number.POSITIVE_INFINITY;
  void site.end(session, how).then(() => {
    session.host.backAt = performance.now() + awayMs();
  });
}

async function changeTags(site: Site, _judge: Judge, counts: Tally): Promise<void> {
  const { client, host } = pick(site.settled());
  const value = String(Number(host.tag.value) + 1);
  host.tag = { value, since: performance.now() };
  await client?.updateTags(new Map([['n', value]]));
  counts.add('changes of tags');
}

async function sendEvent(site: Site, judge: Judge, counts: Tally): Promise<void> {
  const by = pick(site.settled(10_000));
  events += 1;
  judge.sent(`churn-${events}`, by);
  await by.client?.event(`churn-${events}`, randomBytes(events % 300), false);
  counts.add('user events');
}

async function ask(site: Site, _judge: Judge, counts: Tally): Promise<void> {
  const by = pick(site.settled(10_000));
  const asked = site.settled(10_000);
  const answers = await by.client?.query({
    name: 'churn',
    requestAck: true,
    relayFactor: pick([0, 0, 1, 3]),
    timeoutMs: QUERY_MS,
  });
  counts.add('queries');
  const heard = new Set<string>();
  void (async () => {
    for await (const answer of answers ?? []) if (answer.type === 'response') heard.add(answer.from);
    for (const session of asked) {
      if (!isRunning(session) || !isRunning(by)) continue;
      const whose = `answers of ${session.host.maker.label} to ${by.host.maker.label}:`;
      counts.add(whose, heard.has(session.host.name) ? 'came' : 'missing');
    }
  })().catch(() => undefined);
}

async function joinAgain(site: Site, judge: Judge, counts: Tally): Promise<void> {
  const by = pick(site.settled());
  const to = pick(site.settled());
  by.joinedAt = performance.now();
  const joined = await by.client?.join([to.host.ip], Math.random() < 0.5);
  if (joined !== 1 && isRunning(to)) judge.find(`${by.host.name} could not join ${to.host.name}`);
  by.joinedAt = performance.now();
  counts.add('joins of a running agent');
}

async function forceLeave(site: Site, _judge: Judge, counts: Tally): Promise<void> {
  const soon = performance.now() + 10_000;
  const away = site.hosts.filter(
    ({ session, backAt }) =>
      session !== undefined && !isRunning(session) && backAt > soon && Number.isFinite(backAt),
  );
  if (away.length === 0) return;
  await pick(site.settled(10_000)).client?.forceLeave(pick(away).name, Math.random() < 0.3);
  counts.add('force-leaves');
}

/** Installs a new key, uses it and removes the old one, each until all have done it. Nobody comes or goes meanwhile. */
async function rotate(site: Site, judge: Judge, counts: Tally): Promise<void> {
  const [old] = site.keys;
  const isStarting = (host: Host): boolean =>
    isRunning(host.session) && !Number.isFinite(host.session.settledAt);
  if (old === undefined || site.hosts.some(isStarting)) return;
  const fresh = randomBytes(32).toString('base64');
  const change = async (request: KeyRequest): Promise<void> => {
    let last = '';
    for (let i = 0; i < KEY_TRIES; i += 1) {
      const by = pick(site.settled(5_000));
      const report = await by.client?.keys(request);
      if (report !== undefined && report.numErr === 0 && report.numResp === report.numNodes) return;
      last = `${by.host.name}: ${report?.numResp} of ${report?.numNodes}, ${[...(report?.messages ?? [])].join('; ')}`;
      counts.add(`tries to ${request.action} a key that missed somebody`);
      await sleep(3_000);
    }
    judge.find(`nobody could ${request.action} a key everywhere: ${last}`);
  };
  await change({ action: 'install', key: fresh });
  await change({ action: 'use', key: fresh });
  await change({ action: 'remove', key: old });
  site.keys = [fresh];
  counts.add('key rotations');
}

const STEPS: readonly (readonly [weight: number, step: Step])[] = [
  [5, (site, _judge, counts) => end(site, counts, ['SIGKILL', 'SIGKILL', 'SIGTERM'])],
  [4, (site, _judge, counts) => end(site, counts, ['leave', 'SIGINT'])],
  [4, changeTags],
  [8, sendEvent],
  [4, ask],
  [2, joinAgain],
  [2, forceLeave],
  [1, rotate],
];

/** Does one step. What an agent refuses is told to the judge, unless the agent has just ended. */
export async function step(site: Site, judge: Judge, counts: Tally): Promise<void> {
  let at = Math.random() * STEPS.reduce((sum, [weight]) => sum + weight, 0);
  const chosen = STEPS.find(([weight]) => {
    at -= weight;
    return at < 0;
  });
  try {
    await chosen?.[1](site, judge, counts);
  } catch (error) {
    judge.find(`a step was refused: ${messageOf(error)}`);
  }
}
