import { describe, expect, it } from 'vitest';
import {
  incarnationAt,
  isLater,
  laterOf,
  nextIncarnation,
} from '../../../../src/swim/members/incarnation.ts';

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

it('derives a later incarnation from the clock after a restart, and a valid incarnation from a wrong clock', () => {
  const start = Date.UTC(2026, 0, 1);
  for (let downMs = 1_000; downMs < 365 * 86_400_000; downMs *= 2)
    expect(isLater(incarnationAt(start + downMs), incarnationAt(start))).toBe(true);
  for (const wallMs of [-5_000, start, Date.UTC(2200, 0, 1)])
    expect(incarnationAt(wallMs)).toSatisfy((value) => value >= 0 && value <= LAST);
});
