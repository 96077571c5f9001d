import { describe, expect, it } from 'vitest';
import { isLater, laterOf, nextIncarnation } from '../../../../src/swim/members/incarnation.ts';

const LAST = 2 ** 32 - 1;

describe('incarnations', () => {
  it.each([
    [2, 1],
    [2 ** 31 + 5, 5],
    [LAST, 2 ** 20],
    [1, LAST],
    [7, LAST - 3],
  ])('%i comes after %i, and not the other way round', (later, earlier) => {
    expect([isLater(later, earlier), isLater(earlier, later), isLater(later, later)]).toEqual([
      true,
      false,
      false,
    ]);
    expect([laterOf(later, earlier), laterOf(earlier, later)]).toEqual([later, later]);
  });

  it.each([0, 1, 2 ** 16 - 1, 2 ** 31, 2 ** 32 - 2 ** 16 - 1, 2 ** 32 - 2 ** 16, LAST])(
    'have a successor to %i, so that a member can refute any suspicion',
    (accused) => {
      const answer = nextIncarnation(accused);
      expect(answer).toBeGreaterThan(0);
      expect(answer).toBeLessThanOrEqual(LAST);
      expect(isLater(answer, accused)).toBe(true);
    },
  );
});
