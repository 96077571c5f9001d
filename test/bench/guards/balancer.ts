/** Measures one real agent with the `hosts` and `haproxy` recipes, among members that take no process each. */
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { kill, reeveOutput, spawnReeve } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { type Crowd, crowdName, openCrowd } from '../fake-members.ts';
import { ENV, sleep, timeUntil } from '../fleet.ts';

const IP = '127.19.71.1';
const CROWD_PORT = 7_950;
const SETTLE_MS = 6_000;
const MAX_WAIT_MS = 120_000;
const CPU_SHARE = 0.1;
const QUOTA_PERIOD_MS = 100;
const FAILURES = 3;
const TAG_CHANGES = 10;

type Work = (agent: ChildProcess, crowd: Crowd, isListed: (index: number) => boolean) => Promise<number>;

async function withBalancer(checkout: string, size: number, work: Work): Promise<number> {
  // The kernel does not count writes to a tmpfs, which /tmp may be.
  const folder = mkdtempSync('/var/tmp/reeve-guards-');
  const [program, conf] = [join(checkout, 'dist/bin/agent.js'), `-config-dir=${folder}/conf`];
  for (const [recipe = '', ...options] of [['hosts'], ['haproxy', '-set=check=true', '-set=reload=true']]) {
    writeFileSync(join(folder, recipe), '');
    reeveOutput(['recipe', 'add', recipe, conf, `-target=${folder}/${recipe}`, ...options], program);
  }
  const crowd = await openCrowd(CROWD_PORT);
  const flags = [conf, '-node=lb', `-bind=${IP}`, `-rpc-addr=${IP}:7373`, `-state-dir=${folder}/state`];
  const agent = spawnReeve(['run', ...flags], { program, stdio: 'ignore', env: ENV });
  const isListed = (index: number) =>
    readFileSync(join(folder, 'haproxy'), 'utf8').includes(crowdName(index));
  try {
    await timeUntil('the join', () => crowd.join(IP, size).then(() => true), MAX_WAIT_MS);
    await timeUntil('the first render', async () => isListed(size - 1), MAX_WAIT_MS);
    await sleep(SETTLE_MS);
    return await work(agent, crowd, isListed);
  } finally {
    await kill(agent);
    crowd.close();
    removeFolder(folder);
  }
}

/** Imitates a CPU quota for the main thread with a token bucket, so that no control group is needed. */
function throttle(agent: ChildProcess): NodeJS.Timeout {
  const read = () => ({
    at: performance.now(),
    cpuMs: Number.parseInt(readFileSync(`/proc/${agent.pid}/schedstat`, 'utf8'), 10) / 1e6,
  });
  let [last, budgetMs] = [read(), 0];
  return setInterval(() => {
    const now = read();
    budgetMs = Math.min(QUOTA_PERIOD_MS * CPU_SHARE, budgetMs + (now.at - last.at) * CPU_SHARE);
    budgetMs -= now.cpuMs - last.cpuMs;
    last = now;
    agent.kill(budgetMs < 0 ? 'SIGSTOP' : 'SIGCONT');
  }, 10);
}

/** The longest time from the report of a failure until the server has left the file. */
export function throttledRemovalSeconds(checkout: string, size: number): Promise<number> {
  return withBalancer(checkout, size, async (agent, crowd, isListed) => {
    const timer = throttle(agent);
    const times: number[] = [];
    try {
      for (let index = 1; index <= FAILURES; index += 1) {
        if (index > 1) await sleep(SETTLE_MS);
        crowd.fail(IP, index);
        times.push(await timeUntil('the removal', async () => !isListed(index), MAX_WAIT_MS));
      }
    } finally {
      clearInterval(timer);
    }
    return Math.max(...times) / 1_000;
  });
}

export function kibPerUnusedTag(checkout: string, size: number): Promise<number> {
  return withBalancer(checkout, size, async ({ pid }, crowd) => {
    const written = () => Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
    const before = written();
    for (let load = 1; load <= TAG_CHANGES; load += 1) {
      crowd.setLoad(IP, 1, load);
      await sleep(SETTLE_MS);
    }
    return (written() - before) / 1_024 / TAG_CHANGES;
  });
}
