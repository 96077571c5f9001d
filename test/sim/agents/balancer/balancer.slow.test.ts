import { describe, expect, it } from 'vitest';
import { tryAgents } from '../trial.ts';
import type { CreateWorkload } from '../workload.ts';
import { BALANCER_TRIAL } from './trial.ts';

/** `npm run sim -- agents --churn` runs more seeds. */
const seeds = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

/** Gives the balancer other rules than those that the invariants assume. */
function misconfigured(rules: object): CreateWorkload {
  return ({ hosts }) => {
    for (const { config } of hosts)
      for (const block of Object.values(config['renderers'] ?? config['handlers'] ?? {}))
        Object.assign(block, rules);
    return {};
  };
}

describe('a simulated balancer whose servers are replaced', () => {
  it('keeps every invariant under random faults', async () => {
    for (const seed of seeds(8))
      expect((await tryAgents(seed, BALANCER_TRIAL)).violation, `seed ${seed}`).toBeUndefined();
  });

  it.each([
    ['live-listed', { wait: { min: '20s' } }],
    ['hold-ends', { guards: { max_removed: '0' } }],
    ['partition-guarded', { guards: { allow_empty: true } }],
  ])('violates %s with %j', async (only, rules) => {
    const workloads = [...(BALANCER_TRIAL.workloads ?? []), misconfigured(rules)];
    let violation: unknown;
    for (const seed of seeds(40))
      violation ??= (await tryAgents(seed, { ...BALANCER_TRIAL, workloads, only })).violation;
    expect(violation).toMatchObject({ check: only });
  });
});
