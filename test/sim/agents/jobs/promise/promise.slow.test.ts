import { expect, it } from 'vitest';
import { SITUATIONS } from './monitor.ts';
import { tryPromise } from './trial.ts';

/** `npm run sim -- jobs --promise` runs more seeds. */
const MIN_SEEDS = 20;
/** The rarest situation occurs in one of about 25 seeds, and any change to the code changes which ones. */
const MAX_SEEDS = 200;

it('a deploy that exits with 0 has reached every host in service, and the advice repairs any other', async () => {
  const unseen = new Set(SITUATIONS.map((situation) => `promise: ${situation}`));
  for (let seed = 1; seed <= (unseen.size > 0 ? MAX_SEEDS : MIN_SEEDS); seed += 1) {
    const { violation, counts } = await tryPromise(seed);
    expect(violation, `seed ${seed}`).toBeUndefined();
    for (const name of counts.keys()) unseen.delete(name);
  }
  expect([...unseen]).toEqual([]);
});
