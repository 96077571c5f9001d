import { describe, expect, it } from 'vitest';
import { tryAgents } from '../trial.ts';
import type { CreateWorkload } from '../workload.ts';
import { LIST_TRIAL } from './trial.ts';

/** `npm run sim -- agents --handlers` runs more seeds. */
const seeds = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

describe('simulated handlers that list the members', { timeout: 600_000 }, () => {
  it('keep every invariant under random faults', async () => {
    for (const seed of seeds(10))
      expect((await tryAgents(seed, LIST_TRIAL)).violation, `seed ${seed}`).toBeUndefined();
  });

  it('respect a concurrency that is lowered while several runs wait for a retry', async () => {
    expect((await tryAgents(408, LIST_TRIAL)).violation).toBeUndefined();
  });

  it('would keep a departed member if the agent saved no members', async () => {
    const savesNothing: CreateWorkload = () => ({ onStart: ({ memberStore }) => void memberStore?.close() });
    const workloads = [...(LIST_TRIAL.workloads ?? []), savesNothing];
    let violation: unknown;
    for (const seed of seeds(40))
      violation ??= (await tryAgents(seed, { ...LIST_TRIAL, workloads })).violation;
    expect(violation).toMatchObject({ check: 'list-right' });
  });
});
