import { existsSync, mkdtempSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { exitWithUsage, readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { earlierProgram } from '../../support/host/earlier-release.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { KEEPALIVED, startKeepalived } from '../../support/lab/keepalived.ts';
import { canRunLab, startLab } from '../../support/lab/lab.ts';
import { COMMITS } from '../../support/releases.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { median, sleep } from '../fleet.ts';
import { firstAnswerAt, LabPair } from './lab-pair.ts';
import { lossRules } from './rows.ts';

/** Measures the default address recipe under systemd with real HAProxy, beside 3.0.0 and keepalived. */

const USAGE = `Usage: npm run bench -- failover-lab [ROW...] [OPTION...]

Rows: stop, cpu, power, loss, upgrade. The default is every row.

  --rounds N       repetitions of each fault (default 3)
  --seconds N      the duration of the idle time and of the packet loss (default 60)
  --earlier DIR    a built checkout of 3.0.0 (default: build it)`;

const ROOT = join(import.meta.dirname, '../../..');
const KEEPALIVED_IP = '10.0.0.200';
/** Long enough for keepalived to return to its preferred host, and for the announcements of a move to end. */
const SETTLE_MS = 8_000;
/** Longer than the delay of any warning about a lease. */
const MIXED_MS = 17_000;
const LOSS_PERCENT = 10;
const TARGETS = { powerRatio: 0.75, stopMs: 2_500, cpuRatio: 0.7 };

const { values, positionals } = readArguments(
  USAGE,
  {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '60' },
    earlier: { type: 'string' },
  },
  true,
);
const ROWS = ['stop', 'cpu', 'power', 'loss', 'upgrade'];
const rows = new Set(positionals.length > 0 ? positionals : ROWS);
for (const row of rows) if (!ROWS.includes(row)) exitWithUsage(USAGE, `Unknown row '${row}'`);
const rounds = wholeNumber(USAGE, 'rounds', values.rounds, 1);
const seconds = wholeNumber(USAGE, 'seconds', values.seconds, 1);

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

if (!existsSync(KEEPALIVED)) print('Skipped: the failover benchmark, because keepalived is not installed');
if (!existsSync(KEEPALIVED) || !canRunLab('the failover benchmark')) process.exit();

const folder = mkdtempSync(join(tmpdir(), 'reeve-failover-'));
process.once('exit', () => removeFolder(folder));
const earlierRoot = values.earlier ?? join(earlierProgram(COMMITS['3.0.0'], folder), '../../..');
const lab = await startLab(['lb1', 'lb2', 'db1', 'old1', 'old2', 'old3']);
const { lb1, lb2, db1, old1, old2, old3 } = lab.hosts;
const current = new LabPair('10.0.0.100', lb1, lb2);
const earlier = new LabPair('10.0.0.101', old1, old2);
const pairs = [current, earlier];
let isEveryTargetMet = true;

/** Prints the results of this build, of 3.0.0 and of keepalived. */
function report(title: string, results: readonly number[], target: number): void {
  const isMet = (results[0] ?? Number.NaN) <= target;
  isEveryTargetMet &&= isMet;
  const text = (value?: number): string => (value === undefined ? '' : String(Number(value.toFixed(2))));
  const cells = [0, 1, 2].map((column) => text(results[column]));
  const verdict = `${text(target)}: ${isMet ? 'met' : 'MISSED'}`;
  print(`| ${[title, ...cells, verdict, loadavg()[0]?.toFixed(1)].join(' | ')} |`);
}

async function settle(): Promise<void> {
  for (const pair of pairs) await pair.reset();
  // The random part makes the next fault occur at any point between two heartbeats.
  await sleep(SETTLE_MS + Math.random() * 1_000);
}

/** Causes a fault on the owner, and resolves to the time until the standby answers at each address. */
async function outages(pair: LabPair, ips: readonly string[], fault: (owner: Host) => Promise<unknown>) {
  const answers = Promise.all(ips.map((ip) => firstAnswerAt(lab.gateway, ip, pair.standby)));
  const from = Date.now();
  const [times] = await Promise.all([answers, fault(pair.owner)]);
  return times.map((at) => at - from);
}

/** Repeats a measurement, and returns the median of each of its results. */
async function medians(measure: () => Promise<readonly number[]>): Promise<number[]> {
  const results: (readonly number[])[] = [];
  for (let round = 0; round < rounds; round += 1) {
    await settle();
    results.push(await measure());
  }
  return (results[0] ?? []).map((_first, column) => median(results.map((result) => result[column] ?? 0)));
}

async function idleCpu(): Promise<void> {
  await settle();
  const before = pairs.map((pair) => pair.cpuSeconds());
  await sleep(seconds * 1_000);
  const percents = pairs.map((pair, at) => (100 * (pair.cpuSeconds() - (before[at] ?? 0))) / seconds);
  report('Idle CPU time of the owner (% of a core)', percents, TARGETS.cpuRatio * (percents[1] ?? 0));
}

async function stopHaproxy(): Promise<void> {
  const results = await medians(async () => {
    const stop = (owner: Host) => owner.succeedAsync('systemctl stop haproxy');
    const times = await Promise.all(pairs.map((pair) => outages(pair, [pair.ip], stop)));
    for (const { owner } of pairs) owner.succeed('systemctl start haproxy');
    return times.flat();
  });
  report('Outage after `systemctl stop haproxy` (ms)', results, TARGETS.stopMs);
}

async function powerLoss(where: string): Promise<void> {
  const results = await medians(async () => {
    const cut = (owner: Host) => owner.cutPower();
    const [[now = 0, keepalived = 0], [before = 0]] = await Promise.all([
      outages(current, [current.ip, KEEPALIVED_IP], cut),
      outages(earlier, [earlier.ip], cut),
    ]);
    await Promise.all(pairs.map(({ owner }) => owner.powerOn()));
    startKeepalived(lb1, KEEPALIVED_IP, 101);
    return [now, before, keepalived];
  });
  report(`Outage after a power loss, ${where} (ms)`, results, TARGETS.powerRatio * (results[2] ?? 0));
}

async function packetLoss(): Promise<void> {
  await settle();
  const hosts = Object.values(lab.hosts);
  for (const host of hosts) host.succeed(`echo '${lossRules(LOSS_PERCENT)}' | nft -f -`);
  const changes = await Promise.all(pairs.map((pair) => pair.changesDuring(() => sleep(seconds * 1_000))));
  for (const host of hosts) host.succeed('nft delete table inet loss');
  report(`Changes of the address at ${LOSS_PERCENT} % packet loss`, changes, 0);
}

async function upgradeAndRollback(): Promise<void> {
  await settle();
  const problems: string[] = [];
  const changes = await earlier.changesDuring(async () => {
    // The same order in both directions covers both mixed states.
    for (const checkout of [ROOT, earlierRoot])
      for (const host of earlier.hosts) {
        await earlier.upgrade(host, checkout);
        await sleep(MIXED_MS);
        problems.push(...earlier.problems());
      }
  });
  report('Changes of the address in an upgrade and a rollback', [changes], 0);
  report('Warnings in an upgrade and a rollback', [problems.length], 0);
  for (const problem of problems) print(problem);
}

await current.start(ROOT);
await earlier.start(earlierRoot);
startKeepalived(lb1, KEEPALIVED_IP, 101);
startKeepalived(lb2, KEEPALIVED_IP);
print('| Measurement | This build | 3.0.0 | keepalived | Target | Load average |');
print('| --- | ---: | ---: | ---: | --- | ---: |');
if (rows.has('stop')) await stopHaproxy();
if (rows.has('cpu')) await idleCpu();
if (rows.has('power')) await powerLoss('in a pair');
for (const host of [db1, old3]) installBuild(host);
await current.admit(db1);
await earlier.admit(old3);
if (rows.has('power')) await powerLoss('among three');
if (rows.has('loss')) await packetLoss();
if (rows.has('upgrade')) await upgradeAndRollback();
await lab.close();
process.exit(isEveryTargetMet ? 0 : 1);
