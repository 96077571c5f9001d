import { describe, expect, it } from 'vitest';
import { COMMANDS } from '../../agents/jobs/commands.ts';
import { INVARIANTS } from '../../agents/jobs/monitor.ts';
import { SITUATIONS } from '../../agents/jobs/scene.ts';
import { tryJobs } from '../../agents/jobs/trial.ts';
import { JOB_MUTATIONS } from '../../mutations/jobs.ts';
import { measureCoordinator } from './footprint.ts';

/** `npm run sim -- jobs` runs more seeds. */
const MIN_SEEDS = 50;
/** Every change of the protocol moves the rare situations to other seeds. */
const MAX_SEEDS = 150;

describe('jobs in a simulated cluster', () => {
  it('keep every invariant under random faults and commands', async () => {
    // The invariants prove something only if the commands happen and lead to the difficult situations.
    const unseen = new Set([...Object.keys(COMMANDS), ...SITUATIONS.map((situation) => `job: ${situation}`)]);
    for (let seed = 1; seed <= (unseen.size > 0 ? MAX_SEEDS : MIN_SEEDS); seed += 1) {
      const { violation, counts } = await tryJobs(seed);
      expect(violation, `seed ${seed}`).toBeUndefined();
      for (const name of counts.keys()) unseen.delete(name);
    }
    expect([...unseen]).toEqual([]);
  });

  it('behave identically in two runs of one seed', async () => {
    const traceOf = async (seed: number): Promise<string[]> => {
      const lines: string[] = [];
      await tryJobs(seed, { trace: (line) => lines.push(line) });
      return lines;
    };
    expect(await traceOf(3)).toEqual(await traceOf(3));
  });

  it('have a mutation for every invariant', () => {
    expect(new Set(JOB_MUTATIONS.map(({ jobInvariant }) => jobInvariant))).toEqual(new Set(INVARIANTS));
  });

  it('need less than 16 MiB on the coordinator while 100 targets print 1 MiB each', async () => {
    const { state, outputBytes, peakBytes } = await measureCoordinator(100);
    expect([state, outputBytes]).toEqual(['succeeded', 100 << 20]);
    expect(peakBytes).toBeLessThan(16 << 20);
  });
});
