import { expect, it } from 'vitest';
import { tryPromise } from './trial.ts';

it.each([1, 2, 3])('deploys keep their promise in seed %i', async (seed) => {
  expect((await tryPromise(seed)).violation).toBeUndefined();
});
