import { describe, expect, it } from 'vitest';
import { positionsOf, RINGS, Rings } from '../../../../src/swim/members/rings.ts';

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `node-${i + 1}`);

/** Everybody's rings over one set of members; `isOurs` says who passes news on at once. */
function ringsOf(live: Set<string>, isOurs: (name: string) => boolean = () => true): Map<string, Rings> {
  const each = (visit: (name: string, passesOn: boolean) => void): void => {
    for (const name of live) visit(name, isOurs(name));
  };
  return new Map([...live].map((name) => [name, new Rings(name, each)]));
}

/** Who gets what a member has to say, if everybody of ours passes it on. */
function reached(
  from: string,
  rings: ReadonlyMap<string, Rings>,
  isOurs: (name: string) => boolean,
): Set<string> {
  const heard = new Set([from]);
  for (const name of heard) {
    if (name !== from && !isOurs(name)) continue;
    for (const next of rings.get(name)?.successors ?? []) heard.add(next);
  }
  return heard;
}

describe('rings of live members', () => {
  it('place members at the same positions as other implementations', () => {
    expect(positionsOf('node-1')).toMatchInlineSnapshot(`
      [
        2552278650,
        2325985415,
        348945110,
      ]
    `);
    expect(positionsOf('')).toMatchInlineSnapshot(`
      [
        739453742,
        338406729,
        1094619937,
      ]
    `);
  });

  it.each([2, 3, 8, 24, 200])(
    'among %i, everybody is the successor of exactly one other on each ring',
    (count) => {
      const live = names(count);
      for (let ring = 0; ring < RINGS; ring += 1) {
        const order = live.toSorted((a, b) => (positionsOf(a)[ring] ?? 0) - (positionsOf(b)[ring] ?? 0));
        const rings = ringsOf(new Set(live));
        for (const [at, name] of order.entries()) {
          expect(rings.get(name)?.successors).toContain(order[(at + 1) % count]);
        }
      }
      const told = [...ringsOf(new Set(live)).values()].flatMap(({ successors }) => successors);
      expect(told.length).toBeLessThanOrEqual(RINGS * count);
    },
  );

  it('are updated when members join and leave', () => {
    const live = new Set(names(40));
    const rings = ringsOf(live);
    for (const own of rings.values()) expect(own.successors.length).toBeGreaterThan(0);
    for (const name of ['node-3', 'node-17', 'node-40', 'node-8']) {
      live.delete(name);
      for (const own of rings.values()) own.changed(name, true);
    }
    for (const name of ['late', 'later', 'node-8']) {
      live.add(name);
      for (const own of rings.values()) own.changed(name, true);
    }
    const anew = ringsOf(live);
    for (const name of live) {
      const own = rings.get(name);
      if (own !== undefined) expect(own.successors).toEqual(anew.get(name)?.successors);
    }
  });

  it('continue past members that do not support eager push', () => {
    const isOurs = (name: string): boolean => Number(name.slice(5)) % 2 === 0;
    const live = new Set(names(60));
    const rings = ringsOf(live, isOurs);
    for (const from of live) expect(reached(from, rings, isOurs)).toEqual(live);
    const [first = ''] = rings.get('node-2')?.successors ?? [];
    expect(isOurs(first)).toBe(true);
  });

  it('of a lone member have no successors', () => {
    expect(ringsOf(new Set(['alone'])).get('alone')?.successors).toEqual([]);
  });
});
