import { expect, it } from 'vitest';
import { tryServing } from './trial.ts';

it.each([1, 2, 3])('deploys keep their promise to the balancers in seed %i', async (seed) => {
  expect((await tryServing(seed)).violation).toBeUndefined();
});
