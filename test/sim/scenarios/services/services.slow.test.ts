import { describe, expect, it } from 'vitest';
import { measureCatalog } from './footprint.ts';
import { tryRacks } from './trial.ts';

const SEEDS = [1, 2, 3];

describe('service catalogs in a simulated cluster', () => {
  it.each(SEEDS)(
    'converge after partitions and restarts, and no removed service returns (seed %i)',
    async (seed) => expect((await tryRacks(seed, { hosts: 24 })).violation).toBeUndefined(),
  );

  it('take less than 15 MiB for 1,000 members that each have 20 services of their own', () => {
    const { instances, bytes } = measureCatalog(1_000, 1_000);
    expect(instances).toBe(20_000);
    expect(bytes).toBeLessThan(15 * 2 ** 20);
  });
});
