import { createHash } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { type Host, SETTING_KEYS } from './host.ts';
import type { Lab } from './lab.ts';
import { HOSTS } from './log.ts';

/** Operators who keep changing settings and services, and who start, cancel and resume runs. */

/** The time for which an operator follows a run before starting the next one. */
const MAX_FOLLOW_S = 20;

export function pick<T>(items: readonly T[], random: Random): T {
  return items[random.below(items.length)] as T;
}

/** Waits for a random time in a range of seconds, or until the signal aborts. */
export function pause(random: Random, min: number, max: number, signal: AbortSignal): Promise<void> {
  return setTimeout((min + random.float() * (max - min)) * 1_000, undefined, { signal }).catch(() => {});
}

interface Operator {
  readonly lab: Lab;
  readonly random: Random;
  readonly signal: AbortSignal;
}

/** Works until the signal aborts and all commands have returned. Only the hosts in `drainable` are drained. */
export async function work(
  lab: Lab,
  seed: number,
  drainable: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const tasks: readonly ((operator: Operator) => Promise<void>)[] = [
    changeSetting,
    changeSetting,
    changeRegistration,
    reload,
    (operator) => runJob(operator, 'plain', HOSTS),
    (operator) => runJob(operator, 'draining', drainable),
  ];
  await Promise.all(
    tasks.map(async (task, index) => {
      const random = seededRandom(seed, `operator ${index}`);
      while (!signal.aborted) {
        await task({ lab, random, signal });
        await pause(random, 1, 6, signal);
      }
    }),
  );
}

/** A value that differs from the recent ones, and is valid as a port. */
const newValue = (random: Random): number => 1_024 + random.below(60_000);

/** Prefers a running agent, because a write without a reply leaves the checker in doubt about the key's value. */
function runningHost({ lab, random }: Operator): Host {
  const running = lab.hosts.filter(({ isUp }) => isUp);
  return pick(running.length > 0 ? running : lab.hosts, random);
}

function changeSetting(operator: Operator): Promise<void> {
  const { lab, random } = operator;
  const [host, key] = [runningHost(operator), pick(SETTING_KEYS, random)];
  const value = random.below(6) === 0 ? '' : String(newValue(random));
  const request = { key, by: 'chaos', timeoutMs: 5_000 };
  return lab.write(host, key, value, async () => {
    const reply =
      value === '' ? host.call('setting-delete', request) : host.call('setting-set', { ...request, value });
    return (await reply)?.confirmed;
  });
}

function changeRegistration(operator: Operator): Promise<void> {
  const { lab, random } = operator;
  const host = runningHost(operator);
  const port = random.below(4) === 0 ? undefined : newValue(random);
  return lab.write(host, `${host.name}/api`, String(port ?? ''), async () => {
    const reply = port
      ? host.call('service-register', { name: 'api', port })
      : host.call('service-deregister', { id: 'api' });
    return (await reply) && HOSTS.length;
  });
}

async function reload({ lab, random }: Operator): Promise<void> {
  const [host, port] = [pick(lab.hosts, random), newValue(random)];
  if (host.isUp) await lab.reconfigure(host, port);
}

async function runJob(
  { lab, random, signal }: Operator,
  job: string,
  targets: readonly string[],
): Promise<void> {
  const coordinator = pick(lab.hosts, random);
  const batch = 1 + random.below(2);
  const failing = random.below(4) === 0 ? pick(targets, random) : 'none';
  const selection = await coordinator.call('job-targets', { job, nodes: [], tags: [], services: [] });
  if (selection === undefined) return;
  const { id, now } = selection;
  const expires = new Date(Date.parse(now) + 86_400_000).toISOString();
  const request = {
    id,
    job,
    args: [failing],
    inputDigest: createHash('sha256').digest('hex'),
    targets,
    expires,
  };
  const rollout = { batch, maxFailures: 2, minHealthy: 0, drainTimeoutMs: 10_000 };
  const plan = (round: number): string =>
    JSON.stringify({ request: { ...request, round }, rollout, by: 'chaos' });
  const follow = async (host: Host): Promise<void> => {
    for (let waited = 0; waited < MAX_FOLLOW_S && !signal.aborted; waited += 2) {
      await pause(random, 2, 2, signal);
      if ((await host.call('job-status', { id, version: 0, waitMs: 0 }))?.state !== 'running') return;
    }
  };

  lab.record(coordinator.name, { type: 'run', run: id, batch, drains: job === 'draining' });
  await coordinator.call('job-start', { plan: plan(1), input: '' });
  if (random.below(3) === 0) {
    await pause(random, 0, 3, signal);
    const host = random.below(4) === 0 ? pick(lab.hosts, random) : coordinator;
    lab.record(host.name, { type: 'cancel', run: id });
    const reply = await host.call('job-cancel', { id, kill: random.below(2) === 0 });
    if (reply !== undefined) lab.record(host.name, { type: 'cancelled', run: id });
  }
  await follow(coordinator);
  if (signal.aborted || random.below(2) === 0) return;
  const [host, isRetry] = [pick(lab.hosts, random), random.below(2) === 0];
  lab.record(host.name, { type: isRetry ? 'retry' : 'resume', run: id });
  await host.call('job-resume', { plan: plan(isRetry ? 2 : 1), force: false });
  await follow(host);
}
