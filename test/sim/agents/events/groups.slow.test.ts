import { expect, it } from 'vitest';
import { tryAgents } from '../trial.ts';
import { GROUP_TRIAL } from './groups.ts';

it('hosts that start together run no old user event, and lose and repeat none', async () => {
  // `npm run sim -- agents --groups` runs more seeds.
  for (let seed = 1; seed <= 20; seed += 1)
    expect((await tryAgents(seed, GROUP_TRIAL)).violation, `seed ${seed}`).toBeUndefined();
});
