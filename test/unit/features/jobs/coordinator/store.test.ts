import { describe, expect, it, vi } from 'vitest';
import { CoordinatorRunStore, MAX_SAVED_RUNS } from '../../../../../src/features/jobs/coordinator/store.ts';
import { newRun, type SavedRun } from '../../../../../src/features/jobs/core/coordinator/saved-run.ts';
import { virtualHost } from '../../../../support/platform.ts';

const TIME = '2026-12-26T06:01:02.000Z';
const idOf = (number: number): string => `20261226-060102-${String(number).padStart(6, '0')}`;

function savedRun(number: number, more: Partial<SavedRun> = {}): SavedRun {
  const request = {
    id: idOf(number),
    job: 'deploy',
    args: [],
    inputDigest: '',
    targets: ['web1'],
    round: 1,
    expires: TIME,
  };
  return {
    ...newRun({ request, rollout: { batch: 0, drainTimeoutMs: 0 }, by: 'root' }, 'ops', [], TIME),
    ...more,
  };
}

function rig() {
  const host = virtualHost();
  const warn = vi.fn();
  const open = (): CoordinatorRunStore => {
    const { stores, clock } = host.spawn();
    return new CoordinatorRunStore(stores.files, { clock, warn });
  };
  const names = (): string[] =>
    [...host.disk.files.keys()].map((name) => name.split('/')[1] as string).sort();
  return { ...host, warn, open, names };
}

describe("the coordinator's store", () => {
  it('returns a run and its input after a restart, and deletes the input when the run has succeeded', async () => {
    const { open, finish, pass, names, warn } = rig();
    const saved = savedRun(1, { version: 7 });
    const first = open();
    first.saveInput(idOf(1), Buffer.from('v42'));
    await finish(first.save(saved));
    const second = open();
    expect([second.read(idOf(1)), second.readInput(idOf(1))?.toString()]).toEqual([saved, 'v42']);
    expect(await finish(second.save({ ...saved, state: 'succeeded' }))).toBeUndefined();
    await pass(100);
    expect(names()).toEqual([`${idOf(1)}.json`]);
    expect(warn).not.toHaveBeenCalled();
  });

  it('deletes the oldest ended run beyond the limit, but never a running run', async () => {
    const { open, pass, names } = rig();
    const store = open();
    for (let number = 0; number <= MAX_SAVED_RUNS + 1; number += 1)
      void store.save(savedRun(number, { state: number === 0 ? 'running' : 'failed' }));
    await pass(100);
    expect(names().slice(0, 2)).toEqual([`${idOf(0)}.json`, `${idOf(2)}.json`]);
  });

  it('skips a damaged file with a warning', () => {
    const { open, disk, warn } = rig();
    disk.replace(new Map([[`coordinated-runs/${idOf(1)}.json`, Buffer.from('{"saved":')]]));
    expect(open().summaries.size).toBe(0);
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(`reeve job resume ${idOf(1)}`));
  });
});
