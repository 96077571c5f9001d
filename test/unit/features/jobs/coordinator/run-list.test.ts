import { describe, expect, it } from 'vitest';
import type { RunState, RunSummary } from '../../../../../src/api/jobs.ts';
import type { MemberStatus } from '../../../../../src/events/event.ts';
import { RunList } from '../../../../../src/features/jobs/coordinator/run-list.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { member } from '../../../../support/member.ts';

const ACTIVE: RunSummary = {
  id: '20261226-060102-k3x9qa',
  job: 'deploy',
  state: 'running',
  by: 'ops',
  coordinator: 'web1',
  startedAt: '2026-12-26T06:01:02.000Z',
  total: 2,
  counts: { succeeded: 1 },
};

/** The list of the target web2. A test changes the status of the coordinator web1 and the state that web1 reports. */
function targetList() {
  const world = {
    status: 'alive' as MemberStatus,
    reported: 'running' as RunState | Error,
    minutes: 0,
    lookups: 0,
  };
  const host = {
    self: 'web2',
    members: () => [{ ...member('web1'), status: world.status }],
    clock: { ...SYSTEM_CLOCK, now: () => world.minutes * 60_000 },
  };
  const list = new RunList(host, async () => {
    world.lookups += 1;
    if (world.reported instanceof Error) throw world.reported;
    return { ...ACTIVE, state: world.reported, plan: 'private arguments' };
  });
  return { world, listed: async (run = ACTIVE) => (await list.current([], [run]))[0] };
}

describe('the list of runs on a target', () => {
  it('shows an active run as interrupted while its coordinator is gone', async () => {
    const { world, listed } = targetList();
    world.status = 'failed';
    expect(await listed()).toMatchObject({ state: 'interrupted', reason: expect.stringContaining('web1') });
    expect(world.lookups).toBe(0);
    world.status = 'alive';
    expect(await listed()).toEqual(ACTIVE);
  });

  it('shows the result of a run whose end the target has missed, also after the coordinator has left', async () => {
    const { world, listed } = targetList();
    world.reported = 'failed';
    expect(await listed()).toEqual({ ...ACTIVE, state: 'failed' });
    Object.assign(world, { status: 'left', minutes: 60 });
    expect((await listed())?.state).toBe('failed');
  });

  it('asks the coordinator at most once in five minutes, and ignores a failed lookup', async () => {
    const { world, listed } = targetList();
    world.reported = new Error('no answer');
    for (world.minutes = 0; world.minutes < 10; world.minutes += 1) expect(await listed()).toEqual(ACTIVE);
    expect(world.lookups).toBe(2);
  });

  it('shows a run as interrupted when two lookups in a row have found no coordinator', async () => {
    const { world, listed } = targetList();
    world.reported = 'interrupted';
    expect((await listed())?.state).toBe('running');
    world.minutes = 1;
    expect((await listed())?.state).toBe('interrupted');
  });

  it('does not ask about a run that has ended, and forgets the result when the run is resumed', async () => {
    const { world, listed } = targetList();
    world.reported = 'failed';
    await listed();
    await listed({ ...ACTIVE, state: 'failed' });
    expect(world.lookups).toBe(1);
    world.reported = 'running';
    expect(await listed()).toEqual(ACTIVE);
  });
});
