import { describe, expect, it } from 'vitest';
import { healed } from './healed.ts';

const SECOND = 1_000;

describe('a partition that heals', () => {
  it.each([
    { members: 40, cut: 10, forMs: 60 * SECOND, plain: 0 },
    { members: 40, cut: 10, forMs: 60 * SECOND, plain: 20 },
    { members: 40, cut: 10, forMs: 20 * SECOND, plain: 20 },
    { members: 12, cut: 4, forMs: 30 * SECOND, plain: 6 },
  ])(
    '$cut of $members partitioned for $forMs ms, $plain like Serf: no member is marked failed by its own side',
    (one) => {
      for (const seed of [1, 2, 3]) {
        const { wrong, wholeMs } = healed({ ...one, seed });
        expect(wrong).toBe(0);
        expect(wholeMs).toBeLessThanOrEqual(15 * SECOND);
      }
    },
  );

  it('would mark healthy members failed if claims were accepted as Serf accepts them', () => {
    expect(healed({ members: 40, cut: 10, forMs: 60 * SECOND, seed: 1, plain: 40 }).wrong).toBeGreaterThan(0);
  });
});
