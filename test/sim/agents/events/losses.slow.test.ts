import { expect, it } from 'vitest';
import { tryAgents } from '../trial.ts';
import { LOSS_TRIAL } from './losses.ts';

it('no user event is lost silently through overlapping stops, rolling reboots and power cuts', async () => {
  // `npm run sim -- agents --losses` runs more seeds.
  for (let seed = 1; seed <= 20; seed += 1)
    expect((await tryAgents(seed, LOSS_TRIAL)).violation, `seed ${seed}`).toBeUndefined();
});
