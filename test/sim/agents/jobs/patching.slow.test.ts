import { describe, expect, it } from 'vitest';
import { tryAgents } from '../trial.ts';
import type { CreateWorkload } from '../workload.ts';
import { HANDICAPS } from './patching.ts';
import { PATCHING_TRIAL } from './trial.ts';

/** `npm run sim -- agents --patching` runs more seeds. */
const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);

describe('a simulated run that drains or reboots the hosts of a duty', () => {
  it('leaves the duty an owner, and ends', async () => {
    const seen = new Set<string>();
    for (const seed of SEEDS) {
      const { violation, counts } = await tryAgents(seed, PATCHING_TRIAL);
      expect(violation, `seed ${seed}`).toBeUndefined();
      for (const name of counts.keys()) seen.add(name);
    }
    const wanted = [...HANDICAPS, 'run that stops for the duty', 'run that has succeeded'];
    expect(wanted.filter((name) => !seen.has(`patching: ${name}`))).toEqual([]);
  });

  it('would cost the duty its owner if the coordinator protected only services', async () => {
    const hiddenDuties: CreateWorkload = () => ({
      onStart: ({ features }) => void Object.assign(features.duties, { availability: async () => [] }),
    });
    const workloads = [...(PATCHING_TRIAL.workloads ?? []), hiddenDuties];
    let violation: unknown;
    for (const seed of SEEDS)
      violation ??= (await tryAgents(seed, { ...PATCHING_TRIAL, workloads })).violation;
    expect(violation).toMatchObject({ check: 'run-spares-duty' });
  });
});
