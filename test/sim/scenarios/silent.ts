import { parseArgs } from 'node:util';
import { ascending, quantile } from '../../../src/base/math.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged } from '../converged.ts';

/**
 * Measures the virtual time until the last member reports that one host, or half of all hosts, lost power.
 * Compares the result with Serf's rules on the same seeds.
 * Run: npm run bench -- silent [--runs 40 --least 8 --most 64], or with --by-size
 */

const { values } = parseArgs({
  options: {
    least: { type: 'string', default: '8' },
    runs: { type: 'string', default: '40' },
    'by-size': { type: 'boolean', default: false },
    most: { type: 'string', default: '64' },
  },
});
const RUNS = Number(values.runs);
/** The range of cluster sizes to measure. */
const LEAST = Number(values.least);
const MOST = Number(values.most);
const SETTLE_MS = 12_000;
const GIVE_UP_MS = 120_000;

interface Setting {
  readonly members: number;
  readonly dying: number;
  /** If true, only the process dies. Its host stays up and refuses connections. */
  readonly isHostUp?: boolean;
  /** The fraction of members that behave like Serf agents. */
  readonly serfs: number;
}

interface Took {
  readonly lastMs: number;
  readonly wrong: number;
}

function run({ members, dying, isHostUp = false, serfs }: Setting, seed: number): Took {
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  Object.assign(world.conditions, { latencyMs: 0.2, tailMs: 0.3 });
  const isSerf = (i: number): boolean => Math.floor((i + 1) * serfs) > Math.floor(i * serfs);
  const nodes = formConverged(cluster, members, (i) => ({
    snapshot: false,
    swim: isSerf(i) ? MEMBERLIST_ONLY : {},
  }));
  world.run(SETTLE_MS + 1_000 * seededRandom(seed, 'schedule').float());
  const victims = new Set(nodes.slice(-dying).map(({ name }) => name));
  const diedAt = world.now;
  let [missing, wrong, lastMs] = [dying * (members - dying), 0, Number.NaN];
  cluster.watch({
    published(_node: SimNode, event) {
      if (event.type !== 'member-failed') return;
      for (const { name } of event.members) {
        if (victims.has(name)) missing -= 1;
        else wrong += 1;
      }
      if (missing === 0) lastMs = world.now - diedAt;
    },
  });
  for (const victim of nodes.slice(-dying)) victim.crash({ powerLoss: !isHostUp });
  world.runUntil(() => missing === 0, GIVE_UP_MS, 10);
  return { lastMs, wrong };
}

const seconds = (all: readonly number[], share: number): string =>
  ((quantile(all, share) ?? Number.NaN) / 1_000).toFixed(2);

/** Prints how the time for one host grows with the cluster. */
function printBySize(): void {
  process.stdout.write(
    "| members | reeve, median (s) | reeve, p99 (s) | Serf's rules, median (s) | Serf's rules, p99 (s) |\n|---|---|---|---|---|\n",
  );
  for (const members of [6, 24, 100, 400]) {
    const cells = [0, 1].flatMap((serfs) => {
      const runs = Array.from({ length: RUNS }, (_, i) => run({ members, dying: 1, serfs }, i + 1));
      const times = ascending(runs.map(({ lastMs }) => (Number.isNaN(lastMs) ? GIVE_UP_MS : lastMs)));
      return [seconds(times, 0.5), seconds(times, 0.99)];
    });
    process.stdout.write(`| ${members} | ${cells.join(' | ')} |\n`);
  }
}

function printByFailure(): void {
  process.stdout.write(
    'seconds until the last member reports it: median, 90 %, longest; live members reported failed\n' +
      "| members | what dies | Serf's rules | ours | of Serf's median | half are Serf's |\n|---|---|---|---|---|---|\n",
  );
  for (const [members, dying, isHostUp] of [
    [8, 1, false],
    [24, 1, false],
    [64, 1, false],
    [20, 10, false],
    [20, 10, true],
    [64, 32, false],
    [64, 32, true],
    [400, 200, false],
  ] as const) {
    if (members < LEAST || members > MOST) continue;
    const medians: number[] = [];
    const cells = [1, 0, 0.5].map((serfs) => {
      const runs = Array.from({ length: RUNS }, (_, i) => run({ members, dying, isHostUp, serfs }, i + 1));
      const times = ascending(runs.map(({ lastMs }) => lastMs).filter((ms) => !Number.isNaN(ms)));
      medians.push(quantile(times, 0.5) ?? Number.NaN);
      const lost = times.length < RUNS ? `, ${RUNS - times.length} not in ${GIVE_UP_MS / 1_000} s` : '';
      const wrong = runs.reduce((sum, { wrong }) => sum + wrong, 0);
      return `${seconds(times, 0.5)}, ${seconds(times, 0.9)}, ${seconds(times, 1)}${lost}; ${wrong}`;
    });
    const ratio = ((medians[1] ?? Number.NaN) / (medians[0] ?? Number.NaN)).toFixed(2);
    const what = `${dying === 1 ? 'one' : `${dying} at once`}, ${isHostUp ? 'killed' : 'no power'}`;
    const [serf, ours, mixed] = cells;
    process.stdout.write(`| ${members} | ${what} | ${serf} | ${ours} | ${ratio} | ${mixed} |\n`);
  }
}

if (values['by-size']) printBySize();
else printByFailure();
