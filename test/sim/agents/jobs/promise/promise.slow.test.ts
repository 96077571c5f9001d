import { expect, it } from 'vitest';
import { SITUATIONS } from './monitor.ts';
import { tryPromise } from './trial.ts';

/** `npm run sim -- jobs --promise` runs more seeds. */
const SEEDS = 20;

it('a deploy that exits with 0 has reached every host in service, and the advice repairs any other', async () => {
  const unseen = new Set(SITUATIONS.map((situation) => `promise: ${situation}`));
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { violation, counts } = await tryPromise(seed);
    expect(violation, `seed ${seed}`).toBeUndefined();
    for (const name of counts.keys()) unseen.delete(name);
  }
  expect([...unseen]).toEqual([]);
});
