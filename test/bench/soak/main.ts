/** Keeps the single executable busy in a cluster of constant size, and fails if its anonymous memory grows. */
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { makeRelease } from '../../support/host/release.ts';
import { type Host, isolated, withHosts } from '../changes/hosts.ts';
import type { Crowd } from '../fake-members.ts';
import { BINARY, connect, ENV, median, sleep } from '../fleet.ts';
import { print } from '../isolated.ts';
import { serversAt } from '../wide/agent-rows.ts';
import { KEY_TEXT, SERVING_MEMBERS } from '../wide/members.ts';
import { type Activity, activitiesOf, MEMBERS } from './workload.ts';

const USAGE = 'npm run bench -- soak --minutes 10';
/** The heap and the compiled code reach their working size in this time. */
const WARM_UP_MINUTES = 2;
const MAX_GROWTH_MIB = 10;

const { values } = readArguments(USAGE, { minutes: { type: 'string', default: '10' } });
const minutes = wholeNumber(USAGE, 'minutes', values.minutes, WARM_UP_MINUTES + 1);

function anonymousMiB(pid: number): number {
  const kiB = /RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  if (kiB === undefined) throw new Error('The agent has exited.');
  return Number(kiB) / 1024;
}

/** Returns each minute's median, because a single sample depends on the time of the last garbage collection. */
async function sampleMemory(pid: number, signal: AbortSignal): Promise<number[]> {
  const medians: number[] = [];
  print('| Minute | Anonymous memory (MiB) |\n|---:|---:|');
  for (let minute = 1; minute <= minutes; minute += 1) {
    const samples: number[] = [];
    for (let second = 0; second < 60; second += 1) {
      await sleep(1_000, undefined, { signal });
      samples.push(anonymousMiB(pid));
    }
    medians.push(median(samples));
    print(`| ${minute} | ${median(samples).toFixed(1)} |`);
  }
  return medians;
}

/** Returns a summary of the calls. Rejects if a call fails, because an agent that does no work needs no memory. */
async function repeat({ title, pauseMs, call }: Activity, until: AbortSignal): Promise<string> {
  let calls = 0;
  while (!until.aborted) {
    calls += 1;
    await call(calls);
    await sleep(pauseMs);
  }
  return `${calls} ${title}`;
}

async function soak(host: Host, crowd: Crowd): Promise<void> {
  await using client = await connect(host);
  const ended = new AbortController();
  const [medians, ...summaries] = await Promise.all([
    sampleMemory(host.pid, ended.signal).finally(() => ended.abort()),
    ...activitiesOf(host, crowd, client).map((activity) => repeat(activity, ended.signal)),
  ]).finally(() => ended.abort());
  const alive = (await client.members()).filter(({ status }) => status === 'alive').length;
  if (alive < MEMBERS) throw new Error(`Only ${alive} of ${MEMBERS} members are alive.`);
  const growth = Math.max(...medians.slice(WARM_UP_MINUTES)) - (medians[WARM_UP_MINUTES - 1] as number);
  print(`\n${summaries.join(', ')}`);
  print(`Growth after minute ${WARM_UP_MINUTES}: ${growth.toFixed(1)} MiB (limit: ${MAX_GROWTH_MIB})`);
  if (growth >= MAX_GROWTH_MIB) process.exitCode = 1;
}

await isolated(import.meta.url, async () => {
  using work = mkdtempDisposableSync(join(tmpdir(), 'reeve-soak-'));
  // The agent inherits the setting that the service and the container image have.
  Object.assign(ENV, { MALLOC_TRIM_THRESHOLD_: '131072' });
  const setup = {
    size: MEMBERS,
    programs: { soak: BINARY ?? join(makeRelease(work.path), 'reeve') },
    recipes: { hosts: [] },
    configOf: (ip: string) => ({ ...serversAt(ip), encrypt_key: KEY_TEXT }),
    members: SERVING_MEMBERS,
  };
  await withHosts(setup, ([host], crowd) => soak(host as Host, crowd));
});
