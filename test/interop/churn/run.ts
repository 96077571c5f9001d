import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { messageOf } from '../../../src/base/errors.ts';
import { sleep, stopAll } from '../../bench/fleet.ts';
import { Complaints } from './log-warnings.ts';
import { type Host, isRunning, type Maker, Site } from './site.ts';
import { pick, step } from './steps.ts';
import { Judge, Tally } from './verify.ts';

/** A mixed cluster of our agents and real Serf's, in which agents come and go all the time, and what each says of the others. */

const USAGE = `npm run bench -- churn                     an hour with the installed serf
npm run bench -- churn --minutes 5         shorter
                       --serf 0.10.1=PATH  a Serf release by its name and program; repeat it for more
                       --nodes 12          hosts; each kind has the same share
                       --plain             gossip without encryption, so without key rotation
                       --only-serf         none of ours: what Serf does and logs without them
                       --logs FOLDER       where the logs of all agents go`;

const { values } = readArguments(USAGE, {
  minutes: { type: 'string', default: '60' },
  nodes: { type: 'string', default: '12' },
  serf: { type: 'string', multiple: true, default: ['serf=serf'] },
  plain: { type: 'boolean', default: false },
  'only-serf': { type: 'boolean', default: false },
  logs: { type: 'string' },
});
const minutes = wholeNumber(USAGE, 'minutes', values.minutes, 1);
const nodes = wholeNumber(USAGE, 'nodes', values.nodes, 3);
const makers: Maker[] = values.serf.map((text) => {
  const [label = '', path = label] = text.split('=');
  return { label: basename(label), serf: path };
});
if (!values['only-serf']) makers.unshift({ label: 'reeve' });
const folder = resolve(values.logs ?? mkdtempSync(join(tmpdir(), 'reeve-churn-')));
mkdirSync(folder, { recursive: true });

/** Longer than anything the judge waits for. */
const CALM_MS = 100_000;
const LOOK_EVERY_MS = 10_000;
const STEP_EVERY_MS = 2_000;

const judge = new Judge();
const counts = new Tally();
const complaints = new Complaints();
const keys = values.plain ? [] : [randomBytes(32).toString('base64')];
const site: Site = new Site(makers, nodes, keys, folder, {
  event: (by, event) => judge.event(by, event, site.hosts),
  line: (by, line) => complaints.line(by, line, site),
  died: ({ host, agent }) => judge.find(`${host.name} ended by itself:\n${agent.output.slice(-2_000)}`),
});

async function start(host: Host): Promise<void> {
  const running = site.settled().map((session) => session.host);
  const seeds = running.length === 0 ? [] : [pick(running), pick(running)];
  await site.start(host, seeds).catch((error) => {
    if (isRunning(host.session)) judge.find(`${host.name} did not start: ${messageOf(error)}`);
  });
}

/** Starts whoever has been away for long enough. */
function startWaiting(): void {
  for (const host of site.hosts) {
    if (isRunning(host.session) || host.backAt > performance.now()) continue;
    counts.add('starts');
    void start(host);
  }
}

async function look(): Promise<void> {
  for (const by of site.settled(30_000)) {
    const members = await by.client?.members().catch((error: unknown) => {
      if (isRunning(by)) judge.find(`${by.host.name} does not list its members: ${messageOf(error)}`);
      return undefined;
    });
    if (members !== undefined && isRunning(by)) judge.list(by, members, site.hosts);
  }
  judge.deliveries(site);
}

function print(title: string, tally: Tally): void {
  const rows = [...tally.counts].sort(([a], [b]) => a.localeCompare(b));
  process.stdout.write(`\n${title}\n${rows.map(([key, times]) => `  ${times}\t${key}\n`).join('')}`);
}

function report(): void {
  print('What happened', counts);
  print('Suspicions of agents that ran, by whom, of whom', complaints.suspicions);
  print('Deaths told when the host was just back, by whom, of whom', judge.late);
  print(
    'Running agents called failed while none got a processor for half a second, by whom, of whom',
    judge.starved,
  );
  process.stdout.write(`Longest wait for a processor: ${Math.round(judge.processor.worstMs)} ms\n`);
  process.stdout.write('\nWarnings and errors in the logs\n');
  for (const [text, tally] of [...complaints.texts].sort(([a], [b]) => a.localeCompare(b)))
    process.stdout.write(
      `  ${[...tally.counts].map(([label, times]) => `${label} ${times}`).join(', ')}\t${text}\n`,
    );
  const { events, deliveries, lists } = judge.judged;
  process.stdout.write(`\nJudged: ${deliveries} deliveries of ${events} events, ${lists} lists of members\n`);
  process.stdout.write(`Wrong: ${judge.wrong.size}\n`);
  for (const [text, { atS, times }] of judge.wrong)
    process.stdout.write(`  ${atS} s, ${times} times: ${text}\n`);
}

for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => {
    report();
    void stopAll().then(() => process.exit(130));
  });

process.stderr.write(`logs: ${folder}\n`);
const [first, ...others] = site.hosts as [Host, ...Host[]];
await start(first);
await Promise.all(others.map(start));
await sleep(15_000);

const until = performance.now() + minutes * 60_000;
let lookAt = 0;
let tellAt = 0;
while (performance.now() < until) {
  startWaiting();
  await step(site, judge, counts);
  if (performance.now() > lookAt) {
    await look();
    lookAt = performance.now() + LOOK_EVERY_MS;
  }
  if (performance.now() > tellAt) {
    const left = Math.ceil((until - performance.now()) / 60_000);
    process.stderr.write(
      `${left} minutes left, ${site.settled().length} agents run, ${judge.wrong.size} wrong\n`,
    );
    tellAt = performance.now() + 60_000;
  }
  await sleep(Math.random() * 2 * STEP_EVERY_MS);
}

// In the calm afterwards everybody is there, and everybody agrees.
for (const host of site.hosts) host.backAt = Math.min(host.backAt, performance.now() + 10_000);
await sleep(11_000);
startWaiting();
await sleep(CALM_MS);
await look();
if (site.settled(30_000).length < nodes) judge.find('not everybody is back in the end');
report();
await stopAll();
process.exit(judge.wrong.size === 0 ? 0 : 1);
