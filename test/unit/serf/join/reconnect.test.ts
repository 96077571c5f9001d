import { describe, expect, it } from 'vitest';
import type { Random } from '../../../../src/base/random.ts';
import { chooseReconnect } from '../../../../src/serf/join/reconnect.ts';

/** Chance that always says the same. */
function fixed(float: number, index = 0): Random {
  return { float: () => float, below: () => index, bytes: (length) => new Uint8Array(length) };
}

describe('choosing a failed member to try again', () => {
  it('there is none to try when nobody failed', () => {
    expect(chooseReconnect([], 3, fixed(0))).toBeUndefined();
  });

  it.each([
    [4, 1, 0.25, true],
    [4, 1, 0.26, false],
    [2, 2, 0.99, true],
    [1, 1, 0.99, true],
  ])('%i present, %i failed, chance %f: tried %s', (present, failed, chance, tried) => {
    const gone = Array.from({ length: failed }, (_, i) => `n${i}`);
    expect(chooseReconnect(gone, present, fixed(chance))).toBe(tried ? 'n0' : 'throttled');
  });

  it('any of the failed ones may be chosen', () => {
    const chosen = [0, 1, 2].map((index) => chooseReconnect(['a', 'b', 'c'], 1, fixed(0, index)));
    expect(chosen).toEqual(['a', 'b', 'c']);
  });
});
