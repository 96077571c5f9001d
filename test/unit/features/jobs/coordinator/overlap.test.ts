import { expect, it } from 'vitest';
import { OverlapGuard } from '../../../../../src/features/jobs/coordinator/overlap.ts';

it('names cancel -kill when it refuses a run, and admits the run once the active one has ended', async () => {
  const plan = (id: string) => ({ request: { id, job: 'reboot', targets: ['web1'] } });
  let state = 'running';
  const peers = {
    members: new Map(),
    clusterFor: () => ({}),
    isAlive: () => true,
    ask: async (_member, topic) =>
      topic === 'job-survey'
        ? { open: [{ id: 'first', coordinator: 'lb' }], latest: [], stored: [] }
        : { page: { state, run: { plan: plan('first') } } },
  };
  const guard = new OverlapGuard({ self: 'lb', clock: { now: () => 0 } }, peers, { summaries: () => [] });
  const admit = () => guard.admit(plan('second'), async () => 'started');
  await expect(admit()).rejects.toThrow(/reeve job cancel -kill first$/);
  state = 'cancelled';
  expect(await admit()).toBe('started');
});
