import { parseArgs } from 'node:util';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import { separate } from '../../../src/sim/world/network/conditions.ts';
import { SWIM_DEFAULTS, type SwimConfig } from '../../../src/swim/config.ts';
import { MEMBERLIST_ONLY } from '../../support/machines/memberlist-only.ts';
import { formConverged } from '../converged.ts';

/**
 * The cost of parallel probes: how many failures are reported when a cluster splits for a few seconds, in virtual time.
 * Run: npm run bench -- short-partitions [--members 20 --cut 10 --runs 20]
 */

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '20' },
    cut: { type: 'string', default: '10' },
    runs: { type: 'string', default: '20' },
  },
});
const MEMBERS = Number(values.members);
const CUT = Number(values.cut);
const RUNS = Number(values.runs);
const SETTLE_MS = 12_000;
const RECOVERY_MS = 30_000;

type Rules = (index: number) => Partial<SwimConfig>;

const RULES: Readonly<Record<string, Rules>> = {
  "Serf's rules": () => MEMBERLIST_ONLY,
  'without parallel probes': () => ({ deaths: { ...SWIM_DEFAULTS.deaths, parallelProbes: false } }),
  reeve: () => ({}),
  mixed: (index) => (index % 2 === 0 ? {} : MEMBERLIST_ONLY),
};

/** Counts the pairs of members in which one reported the other as failed, across the partition and within one side. */
function run(rules: Rules, forMs: number, seed: number): { across: number; within: number } {
  const cluster = new SimCluster({ seed });
  const { world } = cluster;
  const nodes = formConverged(cluster, MEMBERS, (i) => ({ snapshot: false, swim: rules(i) }));
  const away = new Set<string>(nodes.slice(0, CUT).map(({ name }) => name));
  const [across, within] = [new Set<string>(), new Set<string>()];
  cluster.watch({
    published(node, event) {
      if (event.type !== 'member-failed') return;
      for (const { name } of event.members)
        (away.has(name) === away.has(node.name) ? within : across).add(`${node.name} ${name}`);
    },
  });
  world.run(SETTLE_MS);
  world.partition(separate(nodes.slice(0, CUT).map(({ address }) => address)));
  world.run(forMs);
  world.heal();
  world.run(RECOVERY_MS);
  return { across: across.size, within: within.size };
}

process.stdout.write(
  `${CUT} of ${MEMBERS} members are partitioned: share of the possible failure reports about the other side; ` +
    `reports about the own side in all ${RUNS} runs\n| seconds | ${Object.keys(RULES).join(' | ')} |\n|---|---|---|---|---|\n`,
);
for (const seconds of [3, 6, 9, 12]) {
  const cells = Object.values(RULES).map((rules) => {
    const runs = Array.from({ length: RUNS }, (_, i) => run(rules, seconds * 1_000, i + 1));
    const sum = (part: 'across' | 'within'): number => runs.reduce((all, each) => all + each[part], 0);
    const possible = RUNS * 2 * CUT * (MEMBERS - CUT);
    return `${((100 * sum('across')) / possible).toFixed(0)} %; ${sum('within')}`;
  });
  process.stdout.write(`| ${seconds} | ${cells.join(' | ')} |\n`);
}
