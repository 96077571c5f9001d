import { expect, it } from 'vitest';
import type { RunStatus } from '../../../../../src/api/jobs.ts';
import type { Peers } from '../../../../../src/features/jobs/coordinator/peers.ts';
import {
  confirmReturned,
  withReturned,
} from '../../../../../src/features/jobs/coordinator/returned-hosts.ts';
import { member } from '../../../view-policy/samples.ts';

it.each([
  ['has the maintenance tag', 'run 1', true, true],
  ['is drained, although its tag has not arrived', '', true, true],
  ['has returned to service', '', false, undefined],
])('reports the current maintenance of a failed target that %s', async (_title, maint, drained, expected) => {
  const status = { targets: [{ node: 'web1', state: 'failed', drained: true }] } as unknown as RunStatus;
  const peers = {
    members: new Map([['web1', member('web1', 'alive', { maint })]]),
    isAlive: () => true,
    tryAsk: async () => ({ state: { record: { drained } } }),
  } as unknown as Peers;
  expect(withReturned(status, await confirmReturned(status, peers)).targets).toEqual([
    { node: 'web1', state: 'failed', drained: expected },
  ]);
});
