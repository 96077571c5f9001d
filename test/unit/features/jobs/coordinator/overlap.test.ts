import { expect, it } from 'vitest';
import { CodedError } from '../../../../../src/base/errors.ts';
import { OverlapGuard } from '../../../../../src/features/jobs/coordinator/overlap.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { Rig } from '../core/coordinator/rig.ts';

it.each([
  ['ERR_DIRECT_ABORTED', 'begun'],
  ['ERR_SHUTDOWN', 'ERR_SHUTDOWN'],
])('a guarded run whose survey fails with %s ends as: %s', async (code, expected) => {
  const peers = {
    members: new Map(),
    clusterFor: () => ({ self: 'a', send() {}, member: () => undefined }),
    isAlive: () => true,
    ask: async () => new CodedError(code, 'failed'),
  };
  const guard = new OverlapGuard({ self: 'a', clock: SYSTEM_CLOCK }, peers, { summaries: () => [] });
  const admitted = guard.admit(new Rig(['a']).plan, async () => 'begun');
  expect(await admitted.catch((error) => error.code)).toBe(expected);
});

it('ends a refusal with a plain cancel, names -kill only during a reboot, and admits the run once the active one has ended', async () => {
  const plan = (id: string) => ({ request: { id, job: 'reboot', targets: ['web1'] } });
  let state = 'running';
  const targets = [{ state: 'running' }];
  const peers = {
    members: new Map(),
    clusterFor: () => ({}),
    isAlive: () => true,
    ask: async (_member, topic) =>
      topic === 'job-survey'
        ? { open: [{ id: 'first', coordinator: 'lb' }], latest: [], stored: [] }
        : { page: { state, targets, run: { plan: plan('first') } } },
  };
  const guard = new OverlapGuard({ self: 'lb', clock: { now: () => 0 } }, peers, { summaries: () => [] });
  const admit = () => guard.admit(plan('second'), async () => 'started');
  await expect(admit()).rejects.toThrow(/^(?!.*-kill).*reeve job cancel first$/);
  targets.push({ state: 'rebooting' });
  await expect(admit()).rejects.toThrow(/-kill.*reeve job cancel first$/);
  state = 'cancelled';
  expect(await admit()).toBe('started');
});
