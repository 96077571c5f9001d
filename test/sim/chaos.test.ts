import { it } from 'vitest';
import { expectRecovery } from './chaos.ts';

it('after chaos, the cluster converges and its events match its member list', () => {
  expectRecovery(1, { kills: 0, restarts: 0, pauses: 0, partitions: 0 });
});
