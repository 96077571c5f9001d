import { readArguments, wholeNumber } from '../../../../scripts/lib/arguments.ts';
import { measureCatalog } from './footprint.ts';
import { tryRacks } from './trial.ts';

/** Exits with 1 if the catalogs do not converge, if a removed service returns, or if a catalog takes too much memory. */

const USAGE = `npm run sim -- services --members 1000  the size of the catalog whose memory is measured; each member has 20 services
                        --hosts 24      the number of agents in each seed
                        --seeds 1       the number of seeds; 0 only measures the memory
                        --from 1        the first seed`;
const MAX_CATALOG_MIB = 15;

const { values } = readArguments(USAGE, {
  members: { type: 'string', default: '1000' },
  hosts: { type: 'string', default: '24' },
  seeds: { type: 'string', default: '1' },
  from: { type: 'string', default: '1' },
});
const members = wholeNumber(USAGE, 'members', values.members, 12);
const hosts = wholeNumber(USAGE, 'hosts', values.hosts, 8);
const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 0);
const from = wholeNumber(USAGE, 'from', values.from, 0);
const print = (line: string): void => void process.stdout.write(`${line}\n`);

print('| Instances | Documents | Memory (MiB) | CPU time to update one member (µs) |\n|---|---|---|---|');
for (const kinds of [10, members]) {
  const { instances, documents, bytes, updateMicroseconds } = measureCatalog(members, kinds);
  const mib = bytes / 2 ** 20;
  print(`| ${instances} | ${documents} | ${mib.toFixed(1)} | ${updateMicroseconds.toFixed(0)} |`);
  if (members <= 1_000 && mib > MAX_CATALOG_MIB) process.exitCode = 1;
}

for (let seed = from; seed < from + seeds; seed += 1) {
  print(`\nSeed ${seed}: ${hosts} agents`);
  const report = (phase: string, ms: number): void =>
    print(`  ${phase}: converged in ${(ms / 1_000).toFixed(1)} s`);
  const { violation } = await tryRacks(seed, { hosts, report });
  if (violation === undefined) continue;
  print(`  ${violation.check}: ${violation.text}`);
  process.exitCode = 1;
}
