import { describe, expect, it } from 'vitest';
import { keepNewest } from '../../../src/base/newest.ts';

describe('a map of the newest entries', () => {
  it('evicts the least recently set entry, and only above its limit', () => {
    const map = new Map<string, number>();
    const gone = ['a', 'b', 'a', 'c', 'd'].map((key, at) => keepNewest(map, key, at, 2));
    expect(gone).toEqual([undefined, undefined, undefined, 1, 2]);
    expect([...map.keys()]).toEqual(['c', 'd']);
  });
});
