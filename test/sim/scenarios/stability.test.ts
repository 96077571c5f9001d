import { describe, expect, it } from 'vitest';
import { FAULTS, told } from './unstable.ts';

describe('among 24 members no healthy one fails, and handlers hear of few failures, where some', () => {
  it.each(FAULTS)('%s', (_what, fault) => {
    for (const seed of [1, 2, 3]) {
      const { healthy, fails, returns } = told(fault, 24, seed, 'ours');
      expect(healthy).toBe(0);
      expect(fails).toBeLessThanOrEqual(3);
      expect(returns).toBe(fails);
    }
  });
});
