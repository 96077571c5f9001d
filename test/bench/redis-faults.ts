import { parseArgs } from 'node:util';
import { seededRandom } from '../../src/base/random.ts';
import { type Manager, RedisCluster } from '../support/redis/cluster.ts';
import { FAULTS, type Fault, PRIMARY_FAULTS } from '../support/redis/faults.ts';

/**
 * Three Redis servers suffer faults, one at a time, while clients write to them: first with the recipe and three voters,
 * then with three Sentinels. The run fails if the recipe loses a write that `WAIT 1` acknowledged.
 *
 * Run: npm run bench -- redis-faults [--seed N] [--faults N] [--only PATTERN]
 * Every kind of fault hits the primary once, and the remaining faults are random. `--only` selects kinds by their names.
 * On an overloaded machine, the agents cannot renew the default lease of two seconds in time; add `--lease 5s`.
 */

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    faults: { type: 'string', default: '50' },
    only: { type: 'string', default: '' },
    lease: { type: 'string', default: '2s' },
  },
});
const [seed, count] = [Number(values.seed), Number(values.faults)];
if (!Number.isInteger(seed) || !Number.isInteger(count) || count < 1)
  throw new Error('--seed and --faults must be integers, and --faults must be at least 1');
const ALL_FAULTS = Object.entries<Fault>({ ...PRIMARY_FAULTS, ...FAULTS });
const kinds = ALL_FAULTS.filter(([name]) => new RegExp(values.only).test(name));
if (kinds.length === 0)
  throw new Error(`--only must match one of: ${ALL_FAULTS.map(([name]) => name).join(', ')}`);

/** Most faults hit the primary, because only those cause a failover. */
const PRIMARY_SHARE = 0.75;

interface Step {
  readonly what: string;
  readonly fault: Fault;
  /** The index of the replica that has the fault; undefined for the primary. */
  readonly replica: number | undefined;
}

interface Result {
  readonly what: string;
  readonly outageSeconds: number;
  readonly lost: number;
}

function planSteps(): readonly Step[] {
  const random = seededRandom(seed);
  return Array.from({ length: count }, (_, index) => {
    const [name, fault] = (kinds[index] ?? kinds[random.below(kinds.length)]) as [string, Fault];
    const hitsPrimary = index < kinds.length || name in PRIMARY_FAULTS || random.float() < PRIMARY_SHARE;
    const what = `${name} (${hitsPrimary ? 'primary' : 'replica'})`;
    return { what, fault, replica: hitsPrimary ? undefined : random.below(2) };
  });
}

async function runSteps(
  cluster: RedisCluster,
  manager: Manager,
  steps: readonly Step[],
): Promise<readonly Result[]> {
  const results: Result[] = [];
  const missing = new Set<string>();
  let primary = await cluster.recovered();
  for (const { what, fault, replica } of steps) {
    const replicas = cluster.hosts.filter((one) => one !== primary);
    const host = replica === undefined ? primary : (replicas[replica] ?? primary);
    // Further writes make the snapshot outdated.
    await host.server.run('SAVE');
    await cluster.written();
    cluster.takeLongestGapMs();
    await fault(cluster, host);
    primary = await cluster.recovered();
    const outageSeconds = cluster.takeLongestGapMs() / 1_000;
    const lost = (await cluster.lostOn(primary)).filter((value) => !missing.has(value));
    for (const value of lost) missing.add(value);
    const number = results.push({ what, outageSeconds, lost: lost.length });
    console.info(
      `${number}. ${host.name}: ${what}; outage ${outageSeconds.toFixed(1)} s, ${lost.length} writes lost`,
    );
    if (manager === 'reeve' && lost.length > 0)
      throw new Error(`Acknowledged writes are missing, such as ${lost[0]}`);
  }
  console.info(`${manager} lost ${missing.size} of ${cluster.acknowledged.length} acknowledged writes.\n`);
  return results;
}

async function measure(manager: Manager, steps: readonly Step[]): Promise<readonly Result[]> {
  const cluster = await RedisCluster.create(manager);
  console.info(`${manager}, seed ${seed}. If the run fails, the logs remain in ${cluster.folder}.`);
  const interrupt = (): void => void cluster.stop().then(() => process.exit(1));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  let results: readonly Result[];
  try {
    await cluster.start(values.lease);
    results = await runSteps(cluster, manager, steps);
  } finally {
    await cluster.stop();
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  }
  cluster.removeFiles();
  return results;
}

/** Returns the median outage, the longest outage and the number of lost writes. */
function summarize(results: readonly Result[], what: string): string {
  const runs = results.filter((one) => one.what === what);
  const sorted = runs.map((one) => one.outageSeconds).sort((a, b) => a - b);
  const lost = runs.reduce((sum, one) => sum + one.lost, 0);
  return `${sorted[sorted.length >> 1]?.toFixed(1)} | ${sorted.at(-1)?.toFixed(1)} | ${lost}`;
}

const steps = planSteps();
const reeve = await measure('reeve', steps);
const sentinel = await measure('Sentinel', steps);
const columns = ['reeve', 'Sentinel'].flatMap((name) => [
  `${name}, median outage (s)`,
  `${name}, longest outage (s)`,
  `${name}, lost writes`,
]);
console.info(`| Fault | Runs | ${columns.join(' | ')} |\n| --- |${' ---: |'.repeat(columns.length + 1)}`);
for (const what of [...new Set(steps.map((step) => step.what))].sort()) {
  const runs = steps.filter((step) => step.what === what).length;
  console.info(`| ${what} | ${runs} | ${summarize(reeve, what)} | ${summarize(sentinel, what)} |`);
}
