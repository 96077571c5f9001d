import { mkdtempSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { exitWithUsage, readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { findProgram } from '../../../src/recipes/checker.ts';
import { lan } from '../../support/host/lan.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { median, sleep } from '../fleet.ts';
import { ROWS, type Row } from './rows.ts';
import { AGENTS, CLIENT, OWNER, Site } from './site.ts';

/** Measures the failover of a virtual IP with the address recipe, and with keepalived on the same hosts. */

const IDLE_SECONDS = 60;

const USAGE = `Usage: npm run bench -- failover [ROW...] [OPTION...]

Rows: ${Object.keys(ROWS).join(', ')}. The default is every row except soak, and except kill if the address never expires.
Without options, the recipe has its defaults, in a cluster of three.

  --rounds N        repetitions of each row except soak (default 5)
  --pair            leave out the third member
  --lease DURATION  set the recipe's lease
  --voters          make all members voters
  --ipv6            use IPv6 for gossip and for the virtual IPs
  --seconds N       the duration of soak (default 1800)
  --loss PERCENT    the packet loss during soak (default 10)
  --busy            keep every core busy during soak
  --keep            keep the logs, which is the default if a target is missed`;

const { values, positionals } = readArguments(
  USAGE,
  {
    rounds: { type: 'string', default: '5' },
    pair: { type: 'boolean', default: false },
    lease: { type: 'string' },
    loss: { type: 'string', default: '10' },
    voters: { type: 'boolean', default: false },
    ipv6: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '1800' },
    busy: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false },
  },
  true,
);
const expires = values.voters || values.lease !== undefined;
const isDefaultRow = (name: string): boolean => name !== 'soak' && (name !== 'kill' || expires);
const names = positionals.length > 0 ? positionals : Object.keys(ROWS).filter(isDefaultRow);
const rows = names.map((name) => ROWS[name] ?? exitWithUsage(USAGE, `Unknown row '${name}'`));
const rounds = wholeNumber(USAGE, 'rounds', values.rounds, 1);
const soak = {
  seconds: wholeNumber(USAGE, 'seconds', values.seconds, 1),
  lossPercent: wholeNumber(USAGE, 'loss', values.loss, 0),
  isBusy: values.busy,
};

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

/** Runs the rounds of one row, prints its result, and returns false if its worst round missed the target. */
async function runRow(site: Site, row: Row): Promise<boolean> {
  const reeve: number[] = [];
  const keepalived: number[] = [];
  for (let round = 0; round < (row === ROWS['soak'] ? 1 : rounds); round += 1) {
    await site.reset();
    const from = Date.now();
    await row.run(site, soak);
    // Include a second outage that follows the first.
    await sleep(1_000);
    reeve.push(Math.round(row.measure(site.reeve, from)));
    keepalived.push(Math.round(row.measure(site.keepalived, from)));
    await row.restore?.(site);
  }
  // Without voters, a partition gives two owners by design.
  const hasTarget = row !== ROWS['partition'] || values.voters;
  const target = hasTarget ? row.target?.(median(keepalived)) : undefined;
  const isMet = target === undefined || Math.max(...reeve) <= target;
  const verdict = target === undefined ? '' : `${Math.round(target)}: ${isMet ? 'met' : 'MISSED'}`;
  const cells = [median(reeve), Math.max(...reeve), row.isCompared ? median(keepalived) : '', verdict];
  print(`| ${[row.title, ...cells, loadavg()[0]?.toFixed(1)].join(' | ')} |`);
  return isMet;
}

/** Prints the CPU use of the host that has both addresses, while nothing changes. */
async function printIdleCost(site: Site): Promise<void> {
  await site.reset();
  const before = site.cpuSeconds(OWNER);
  await sleep(IDLE_SECONDS * 1_000);
  const after = site.cpuSeconds(OWNER);
  const percent = (kind: keyof typeof after): string =>
    ((100 * (after[kind] - before[kind])) / IDLE_SECONDS).toFixed(2);
  print(
    `CPU use of the idle owner (% of a core): reeve ${percent('reeve')}, keepalived ${percent('keepalived')}`,
  );
}

const programs = ['keepalived', 'ping', ...(names.includes('soak') ? ['nft'] : [])];
const absent = programs.find((program) => findProgram(program, process.env['PATH']) === undefined);
if (NO_NAMESPACES !== undefined || absent !== undefined) {
  print(`Skipped: the failover benchmark cannot run here: ${NO_NAMESPACES ?? `${absent} is not installed`}`);
  process.exit();
}

const folder = mkdtempSync(join(tmpdir(), 'reeve-failover-'));
const net = await lan([...AGENTS, CLIENT]);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1));
process.once('exit', (code) => {
  net.close();
  if (code !== 0 || values.keep) print(`The logs are in ${folder}.`);
  else removeFolder(folder);
});
const site = new Site(net, folder, {
  family: values.ipv6 ? 6 : 4,
  lease: values.lease,
  hasVoters: values.voters,
  isPair: values.pair,
});
await site.start();
await printIdleCost(site);
print('| Measurement | reeve, median | reeve, worst | keepalived, median | Target | Load average |');
print('| --- | ---: | ---: | ---: | --- | ---: |');
let isEveryTargetMet = true;
for (const row of rows) if (!(await runRow(site, row))) isEveryTargetMet = false;
process.exit(isEveryTargetMet ? 0 : 1);
