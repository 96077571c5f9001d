import { uptime } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { seededRandom } from '../../../src/base/random.ts';
import { AGENT } from '../../support/agents.ts';
import { sleep } from '../fleet.ts';
import { print } from '../isolated.ts';
import { violationsIn } from './checks/index.ts';
import { Lab, positive } from './lab.ts';
import { entriesOf, HOSTS, type Log, ownersOf, type Violation } from './log.ts';
import { printSummary } from './summary.ts';
import { pause, pick, work } from './workload.ts';

/**
 * The owner of a duty and one other voter need 3 s for each fsync, while settings, services, checks, rendered files and
 * jobs change. The owner must keep its lease of 2 s, and both hosts must keep working.
 * Run: npm run bench -- slow-disk [--minutes 10] [--agent dist/bin/agent.js]
 */

const LEASE_S = 2;
const SYNC_DELAY_MS = 3_000;
/** A voter that is not a candidate. */
const SLOW_VOTER = 'n3';
/** In a shorter run, a job may not get its turn on a slow host. */
const MIN_PROGRESS_MINUTES = 3;

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '10' }, agent: { type: 'string', default: AGENT } },
});
const minutes = positive('--minutes', values.minutes);

function handovers(log: Log, owner: string): Violation[] {
  return entriesOf(log, 'acquired', 'lost')
    .filter(({ type, host }) => type === 'acquired' || host === owner)
    .map(({ type, host, at }) => ({ invariant: 'keeps-lease', at, text: `${host} ran duty-${type}` }));
}

function standstills(log: Log, host: string): Violation[] {
  const expected = minutes < MIN_PROGRESS_MINUTES ? (['view'] as const) : (['view', 'script'] as const);
  return expected
    .filter((type) => !entriesOf(log, type).some((entry) => entry.host === host))
    .map((type) => ({
      invariant: 'keeps-working',
      at: uptime(),
      text: `the log has no new ${type} of ${host}`,
    }));
}

async function flapChecks(lab: Lab, signal: AbortSignal): Promise<void> {
  const random = seededRandom(1, 'checks');
  while (!signal.aborted) {
    const host = pick(lab.hosts, random);
    lab.record(host.name, { type: 'fault', fault: 'failing-check' });
    host.setCheck(false);
    await pause(random, 6, 10, signal);
    host.setCheck(true);
    lab.record(host.name, { type: 'fault-end', fault: 'failing-check' });
  }
}

await Lab.run({ agent: resolve(values.agent), leaseS: LEASE_S, candidates: ['n1', 'n2'] }, async (lab) => {
  const [owner] = ownersOf(lab.log);
  if (owner === undefined) return violationsIn(lab.log, LEASE_S);
  const slow = lab.hosts.filter(({ name }) => name === owner || name === SLOW_VOTER);
  const [first, began] = [lab.log.length, uptime()];
  const since = (): Log => lab.log.slice(first);
  for (const { name, disk } of slow) {
    lab.record(name, { type: 'fault', fault: 'slow-disk' });
    disk.setSyncDelay(SYNC_DELAY_MS);
  }

  const done = new AbortController();
  // Draining the owner would hand the duty over.
  const drainable = HOSTS.filter((name) => name !== owner);
  const operators = Promise.all([work(lab, 1, drainable, done.signal), flapChecks(lab, done.signal)]);
  while (uptime() - began < minutes * 60 && handovers(since(), owner).length === 0) await sleep(1_000);
  done.abort();
  print(`${owner} and ${SLOW_VOTER} had slow disks for ${(uptime() - began).toFixed(0)} s`);
  const idle =
    handovers(since(), owner).length > 0 ? [] : slow.flatMap(({ name }) => standstills(since(), name));

  for (const { name, disk } of slow) {
    disk.setSyncDelay(0);
    lab.record(name, { type: 'fault-end', fault: 'slow-disk' });
  }
  await operators;
  await lab.recover();
  printSummary(since());
  return [...handovers(since(), owner), ...idle, ...violationsIn(lab.log, LEASE_S)];
});
