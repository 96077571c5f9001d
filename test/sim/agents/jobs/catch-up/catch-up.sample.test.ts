import { expect, it } from 'vitest';
import { tryCatchUp } from './trial.ts';

it.each([1, 2, 3, 4])('hosts that catch up keep every invariant in seed %i', async (seed) => {
  expect((await tryCatchUp(seed)).violation).toBeUndefined();
});
