import { expect, it } from 'vitest';
import { tryServing } from './trial.ts';
import { SITUATIONS } from './workload.ts';

/** `npm run sim -- jobs --serving` runs more seeds. */
const SEEDS = 40;

it('a deploy spares the last usable server, and exits with 0 only if its release answers the balancers', async () => {
  const unseen = new Set(SITUATIONS.map((situation) => `serving: ${situation}`));
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { violation, counts } = await tryServing(seed);
    expect(violation, `seed ${seed}`).toBeUndefined();
    for (const name of counts.keys()) unseen.delete(name);
  }
  expect([...unseen]).toEqual([]);
});
