import { describe, expect, it } from 'vitest';
import { FAULTS } from './faults.ts';
import { tryAgents } from './trial.ts';
import type { CreateWorkload } from './workload.ts';
import { WORKLOADS } from './workloads.ts';

/** `npm run sim -- agents` runs more seeds. */
const SEEDS = Array.from({ length: 60 }, (_, at) => at + 1);

describe('whole agents with all features in a simulated cluster', () => {
  it('keep every invariant under random faults and commands', async () => {
    const seen = new Set<string>();
    for (const seed of SEEDS) {
      const { violation, counts } = await tryAgents(seed);
      expect(violation, `seed ${seed}`).toBeUndefined();
      for (const name of counts.keys()) seen.add(name);
    }
    expect(Object.keys(FAULTS).filter((name) => !seen.has(name))).toEqual([]);
  });

  it('behave identically in two runs of one seed', async () => {
    expect(await tryAgents(12)).toEqual(await tryAgents(12));
  });

  it('would give a duty two owners if fsync blocked the event loop', async () => {
    const blockingDisks: CreateWorkload = ({ hosts }) => {
      for (const { machine } of hosts) machine.disk.isBlocking = true;
      return {};
    };
    const workloads = [...Object.values(WORKLOADS), blockingDisks];
    let violation: unknown;
    // Few seeds reach this fault, and the search ends sooner from the last one.
    for (const seed of SEEDS.toReversed())
      violation ??= (await tryAgents(seed, { workloads, faults: ['slow disk'], only: 'one-holder' }))
        .violation;
    expect(violation).toMatchObject({ check: 'one-holder' });
  });
});
