import { describe, expect, it } from 'vitest';
import { replaceInterrupted } from '../../../../../src/features/jobs/coordinator/replacement.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';

const runOf = (id: string, targets: string[], { batch = 1, catchUp = undefined as unknown } = {}) => ({
  plan: { request: { id, targets }, rollout: { batch }, catchUp },
  witnesses: [],
});

async function replace(
  run,
  old,
  { state = 'interrupted', cancel = async () => {}, clock = SYSTEM_CLOCK } = {},
) {
  const cancelled: string[] = [];
  const parts = {
    clock,
    warn: () => {},
    locate: async () => ({ saved: { state, run: old } }),
    cancel: (_located, replacedBy) => cancel().then(() => cancelled.push(replacedBy)),
  };
  return { notes: await replaceInterrupted(parts, run, Promise.resolve(['old'])), cancelled };
}

describe('a new run', () => {
  const OLD = runOf('old', ['web1', 'web2']);
  const ATTEMPT = { catchUp: { repeats: 'current' } };

  it.each([1, 0])('with the batch %i replaces an interrupted run that shares a target', async (batch) => {
    expect(await replace(runOf('new', ['web2'], { batch }), OLD)).toEqual({
      cancelled: ['new'],
      notes: ['This run replaces the interrupted run old.'],
    });
  });

  it.each([
    ['has other targets', runOf('new', ['web3']), OLD, 'interrupted'],
    ['has ended', runOf('new', ['web1']), OLD, 'failed'],
    ['is an attempt to catch up', runOf('new', ['web1']), runOf('old', ['web1'], ATTEMPT), 'interrupted'],
    ['it only repeats', runOf('new', ['web1'], ATTEMPT), OLD, 'interrupted'],
    [
      'may overlap with it',
      runOf('new', ['a'], { batch: 0 }),
      runOf('old', ['a'], { batch: 0 }),
      'interrupted',
    ],
  ])('spares a run that %s', async (_what, run, old, state) => {
    expect(await replace(run, old, { state })).toEqual({ cancelled: [], notes: [] });
  });

  it('starts and names the command if the cancellation fails', async () => {
    const cancel = () => Promise.reject(new Error('the disk is full'));
    const { notes } = await replace(runOf('new', ['web1']), OLD, { cancel });
    expect(notes).toEqual([expect.stringMatching(/disk is full.*reeve job cancel old/)]);
  });

  it('starts if the cancellation hangs', async () => {
    const clock = { ...SYSTEM_CLOCK, after: (_ms, run) => SYSTEM_CLOCK.after(1, run) };
    const cancel = () => new Promise<void>(() => {});
    expect((await replace(runOf('new', ['web1']), OLD, { cancel, clock })).notes).toEqual([]);
  });
});
