/** The cost of guarded renderers in a large cluster. Arguments are other built checkouts to measure, such as an earlier release. */
import { join, resolve } from 'node:path';
import { print } from '../isolated.ts';
import { kibPerUnusedTag, throttledRemovalSeconds } from './balancer.ts';
import { simulateCrashes } from './cluster.ts';

const checkouts = [join(import.meta.dirname, '../../..'), ...process.argv.slice(2)].map((path) =>
  resolve(path),
);
const columns: Record<string, number>[] = [];
for (const checkout of checkouts) {
  const { crash, nextChange, removalSeconds } = await simulateCrashes(checkout, 80);
  columns.push({
    'Removing 1 failed server of 40 with a tenth of a core (s)': await throttledRemovalSeconds(checkout, 40),
    'The same with 400 servers (s)': await throttledRemovalSeconds(checkout, 400),
    'Removing 1 of 80 after an outage of 2 s, simulated (s)': removalSeconds,
    'Datagrams for one crash among 80 guarded hosts, simulated': crash,
    'Datagrams for the next change, simulated': nextChange,
    'Written for a tag that no file uses, with 400 members (KiB)': await kibPerUnusedTag(checkout, 400),
  });
}
print(`| Measurement | ${checkouts.join(' | ')} |\n|---|${'---:|'.repeat(checkouts.length)}`);
for (const row of Object.keys(columns[0] ?? {}))
  print(`| ${row} | ${columns.map((column) => Number(column[row]?.toFixed(1))).join(' | ')} |`);
