import { expect, it } from 'vitest';
import { MAX_DEPARTED } from '../../../../../src/handlers/member-events/ledger/rows.ts';
import { LIST, settled } from './scene.ts';

// This test is not in core/, because it takes longer than all the others, and a mutation run repeats those for every mutant.
it('expires a failed event early if too many members have departed', () => {
  const names = Array.from({ length: MAX_DEPARTED }, (_, n) => `n${n}`);
  const scene = settled(LIST).event('leave', 'b').end(false);
  expect(scene.event('leave', names.join()).expired).toEqual(['list b']);
});
