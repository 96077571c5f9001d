import { describe, expect, it } from 'vitest';
import { Plane } from '../../../../../src/serf/coordinates/vivaldi/plane.ts';

type Point = readonly number[];

const apart = (a: Point, b: Point): number =>
  Math.sqrt(a.reduce((sum, x, i) => sum + (x - (b[i] ?? 0)) ** 2, 0));

/** Three sites, 40, 30 and 50 ms from each other, in a corner of a space of eight dimensions. */
function sites(noise: (i: number) => number): readonly Point[] {
  return Array.from({ length: 30 }, (_, i) => {
    const place = [0, 0, 0.5, 0, 0, 0, 0, 0.2];
    if (i % 3 === 1) place[4] = 0.04;
    if (i % 3 === 2) place[6] = 0.03;
    return place.map((value, j) => value + noise(i * 8 + j));
  });
}

describe('positions projected on a plane', () => {
  it('keep their distances when the coordinates are coplanar', () => {
    const places = sites(() => 0);
    const plane = new Plane();
    for (let count = 0; count < 20; count += 1) plane.draw(places);
    const drawn = plane.draw(places);
    for (let i = 1; i < places.length; i += 1) {
      expect(apart(drawn[0] as Point, drawn[i] as Point)).toBeCloseTo(
        apart(places[0] as Point, places[i] as Point),
        6,
      );
    }
    expect(drawn.reduce((sum, [x]) => sum + x, 0)).toBeCloseTo(0, 9);
  });

  it('move little when the coordinates move little', () => {
    const plane = new Plane();
    const wave = (phase: number) => (i: number) =>
      0.0005 * (((i * 7919 + phase * 104_729) % 1000) / 1000 - 0.5);
    for (let count = 0; count < 20; count += 1) plane.draw(sites(wave(count)));
    const before = plane.draw(sites(wave(20)));
    const after = plane.draw(sites(wave(21)));
    for (const [i, place] of after.entries()) expect(apart(place, before[i] as Point)).toBeLessThan(0.002);
  });

  it.each([
    ['none', [], []],
    ['one', [[1, 2, 3]], [[0, 0]]],
    [
      'two at the same place',
      [
        [1, 2],
        [1, 2],
      ],
      [
        [0, 0],
        [0, 0],
      ],
    ],
  ])('may be %s', (_what, places, drawn) => {
    expect(new Plane().draw(places)).toEqual(drawn);
  });
});
