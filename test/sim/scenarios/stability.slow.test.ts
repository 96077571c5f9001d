import { describe, expect, it } from 'vitest';
import { FAULTS, LOSES_MOST, told } from './unstable.ts';

describe('among 24 members, no healthy member is marked failed and handlers see few failures when some', () => {
  it.each(FAULTS)('%s', (_what, fault) => {
    for (const seed of [1, 2, 3]) {
      const { healthy, fails, returns, repeats } = told(fault, 24, seed, 'ours');
      expect(healthy).toBe(0);
      expect(fails).toBeLessThanOrEqual(4);
      expect(returns).toBeCloseTo(fails - repeats);
    }
  });
});

it("a member that loses most packets gets healthy members marked failed only if all follow Serf's rules", () => {
  const wrong = (healthy: 'ours' | 'serf', faulty: 'ours' | 'serf'): number =>
    [1, 2, 3, 4].reduce((sum, seed) => sum + told(LOSES_MOST, 12, seed, healthy, faulty).healthy, 0);
  expect(wrong('serf', 'serf')).toBeGreaterThan(0);
  expect([wrong('ours', 'serf'), wrong('serf', 'ours')]).toEqual([0, 0]);
});

it('a member with a bad link does not repeat its unconfirmed timeouts as deaths', () => {
  expect([1, 2, 3, 4].map((seed) => told(LOSES_MOST, 20, seed, 'ours').healthy)).toEqual([0, 0, 0, 0]);
});
