import { expect, it, vi } from 'vitest';
import { phaseOf, positionsOf, Rings } from '../../../../src/swim/members/rings.ts';
import { swimBench } from '../context.ts';

const NAMES = Array.from({ length: 100 }, (_, i) => `node-${i}`);

const ringsOf = (self: string, live: readonly string[], isReeve = true) =>
  new Rings(self, (visit) => {
    for (const name of live) visit(name, isReeve);
  });

it('updates the successors when a Serf agent joins or dies', () => {
  const { context, set } = swimBench();
  expect(context.rings.successors).toEqual([]);
  set('b', 'alive');
  expect(context.rings.successors).toEqual(['b']);
  set('b', 'dead');
  expect(context.rings.successors).toEqual([]);
});

it('limits the number of Serf agents among the successors', () => {
  expect(ringsOf('a', NAMES, false).successors.length).toBeLessThan(NAMES.length / 2);
});

it.each([true, false])(
  'does not scan the members after an irrelevant change (reeve peers: %s)',
  (isReeve) => {
    const scan = vi.fn((visit: (name: string, passesOn: boolean) => void) => {
      for (const name of NAMES) visit(name, isReeve);
    });
    const rings = new Rings('a', scan);
    const before = rings.successors;
    scan.mockClear();
    for (const name of ['a', ...NAMES]) if (!before.includes(name)) rings.changed(name, isReeve);
    expect(rings.successors).toEqual(before);
    expect(scan).not.toHaveBeenCalled();
  },
);

it('keeps all members on one ring if two names have the same hash', () => {
  expect(positionsOf('costarring')).toEqual(positionsOf('liquid'));
  const names = ['a', 'costarring', 'liquid'];
  for (const live of [names, names.toReversed()])
    expect(names.map((self) => ringsOf(self, live).successors)).toEqual([['costarring'], ['liquid'], ['a']]);
});

it('spreads the phases of the members over the whole interval', () => {
  expect(new Set(NAMES.map((name) => Math.floor(4 * phaseOf(name))))).toEqual(new Set([0, 1, 2, 3]));
});
