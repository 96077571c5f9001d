import { expect, it, vi } from 'vitest';
import { OutgoingQueries } from '../../../../src/serf/queries/ask.ts';
import { tryAgents } from '../trial.ts';
import { QUERY_TRIAL } from './workload.ts';

/** `npm run sim -- agents --queries` runs more seeds. */
const SEEDS = Array.from({ length: 10 }, (_, at) => at + 1);

it('simulated queries keep every invariant under random faults', async () => {
  const seen = new Set<string>();
  for (const seed of SEEDS) {
    const { violation, counts } = await tryAgents(seed, QUERY_TRIAL);
    expect(violation, `seed ${seed}`).toBeUndefined();
    for (const name of counts.keys()) seen.add(name);
  }
  expect([...seen]).toEqual(expect.arrayContaining(['query without a live peer', 'recovered response']));
});

it('a simulated query would run late if a lone agent kept it queued', async ({ onTestFinished }) => {
  const bug = vi.spyOn(OutgoingQueries.prototype, 'withdrawIfAlone').mockReturnValue();
  onTestFinished(() => bug.mockRestore());
  let violation: unknown;
  for (const seed of SEEDS) violation ??= (await tryAgents(seed, QUERY_TRIAL)).violation;
  expect(violation).toMatchObject({ check: 'no-late-query' });
});
