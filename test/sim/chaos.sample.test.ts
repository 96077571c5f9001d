import { describe, expect, it } from 'vitest';
import { expectRecovery, type Faults } from './chaos.ts';

const SEEDS = Array.from({ length: 16 }, (_, i) => i + 1);

describe('after chaos', () => {
  const faults: Faults = { kills: 0, restarts: 0, pauses: 0, partitions: 0 };

  it.each(SEEDS)('seed %i: the cluster converges and its events match its member list', (seed) => {
    expectRecovery(seed, faults);
  });

  it('every kind of fault was injected', () => {
    for (const [kind, count] of Object.entries(faults)) expect(count, kind).toBeGreaterThan(0);
  });
});
