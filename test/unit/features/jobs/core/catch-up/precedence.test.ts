import { expect, it } from 'vitest';
import { skipsBalancers } from '../../../../../../src/features/jobs/core/catch-up/precedence.ts';
import { planOf } from './plans.ts';

it.each([
  [{}, true],
  [{ minHealthy: 0 }, true],
  [{ minHealthy: 1 }, false],
])('a deploy on the only live host with %j skips the balancers: %s', (limits, expected) => {
  const plan = planOf('v1', { order: 1, skipsBalancers: true });
  expect(skipsBalancers({ ...plan, rollout: { ...plan.rollout, ...limits } })).toBe(expected);
});
