import { expect, it } from 'vitest';
import { SITUATIONS } from './monitor.ts';
import { tryCatchUp } from './trial.ts';

/** Includes a seed with 40 hosts. `npm run sim -- jobs --catch-up` runs more seeds. */
const SEEDS = 40;

it('hosts that catch up keep every invariant under random faults and deploys', async () => {
  const unseen = new Set(SITUATIONS.map((situation) => `catch-up: ${situation}`));
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { violation, counts } = await tryCatchUp(seed);
    expect(violation, `seed ${seed}`).toBeUndefined();
    for (const name of counts.keys()) unseen.delete(name);
  }
  expect([...unseen]).toEqual([]);
});
