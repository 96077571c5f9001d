import { expect, it } from 'vitest';
import { isSuccess, type SavedRun } from '../../../../../../src/features/jobs/core/coordinator/saved-run.ts';
import { planOf } from '../catch-up/plans.ts';

it.each([
  ['succeeds', undefined, true],
  ['does not succeed if it was cancelled', 'stop', false],
])('a run with catch_up whose other target went away %s', (_, cancel, expected) => {
  const saved = { run: { plan: planOf('v1', { order: 1, coversAll: true }) }, cancel } as SavedRun;
  expect(isSuccess(saved, ['succeeded', 'unreachable'])).toBe(expected);
});
