import { expect, it } from 'vitest';
import { mapSteps, runAtOnce, runInSlices, type Steps } from '../../../src/system/time-slices.ts';

it('runs timers while a computation is in progress', async () => {
  let hasFired = false;
  setTimeout(() => {
    hasFired = true;
  }, 1);
  function* untilFired(): Steps<boolean> {
    for (let step = 0; step < 1e7 && !hasFired; step += 1) yield;
    return hasFired;
  }
  expect(await runInSlices(untilFired())).toBe(true);
});

it('returns the same result with and without interruptions', async () => {
  const doubled = () => mapSteps([1, 2, 3], (value) => value * 2);
  expect(runAtOnce(doubled())).toEqual([2, 4, 6]);
  expect(await runInSlices(doubled())).toEqual([2, 4, 6]);
});
