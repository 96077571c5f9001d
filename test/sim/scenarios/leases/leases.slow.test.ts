import { describe, expect, it } from 'vitest';
import { FAULTS } from './faults.ts';
import { tryProposers } from './trial.ts';
import { tryLeases } from './variants.ts';

describe('a lease in a simulated cluster', () => {
  // `npm run sim -- leases` runs more seeds.
  it.each([
    ['proposer', 250, 'changes its owner'],
    ['duty', 30, 'changes its owner'],
    ['upgrade', 10, 'changes its owner'],
    ['planned', 15, 'keeps its owner'],
    ['disks', 10, 'keeps its owner'],
    ['address', 30, 'changes its owner'],
    ['address-upgrade', 45, 'keeps its owner'],
  ] as const)(
    'keeps its guarantees in the variant %s with %i seeds, and %s',
    async (variant, seeds, outcome) => {
      let tenures = 0;
      for (let seed = 1; seed <= seeds; seed += 1) {
        const trial = await tryLeases(seed, { variant });
        expect(trial.violation, `seed ${seed}`).toBeUndefined();
        tenures += trial.tenures;
      }
      // The checks prove something only if the faults move the lease.
      expect(tenures > seeds).toBe(outcome === 'changes its owner');
    },
  );

  it('meets every kind of fault in the variant proposer', () => {
    const faults = Array.from({ length: 50 }, (_, seed) => tryProposers(seed).faults);
    expect(new Set(faults.flat())).toEqual(new Set(Object.keys(FAULTS)));
  });

  it('behaves identically in two runs of one seed', () => {
    expect(tryProposers(3)).toEqual(tryProposers(3));
  });
});
