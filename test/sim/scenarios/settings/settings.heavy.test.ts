import { expect, it } from 'vitest';
import { tryLongAbsences } from './trial.ts';

it.each([1, 2, 3])(
  'cluster settings keep their invariants through long absences with seed %i',
  async (seed) => {
    const { counts, violation } = await tryLongAbsences(seed);
    expect(violation).toBeUndefined();
    expect(counts.get('write of a setting')).toBeGreaterThan(5);
  },
);
