import { describe, expect, it } from 'vitest';
import { SITUATIONS } from './monitor.ts';
import { tryCatchUp } from './trial.ts';

/** Includes a seed with 40 hosts. `npm run sim -- jobs --catch-up` runs more seeds. */
const SEEDS = Array.from({ length: 40 }, (_, index) => index + 1);

// Each seed has its own timeout, because this file gets only the CPU time that the live tests leave.
describe('hosts that catch up under random faults and deploys', () => {
  const unseen = new Set(SITUATIONS.map((situation) => `catch-up: ${situation}`));

  it.for(SEEDS)('keep every invariant with seed %i', async (seed) => {
    const { violation, counts } = await tryCatchUp(seed);
    expect(violation).toBeUndefined();
    for (const name of counts.keys()) unseen.delete(name);
  });

  it('have met every situation with these seeds', () => {
    expect([...unseen]).toEqual([]);
  });
});
