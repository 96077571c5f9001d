import { describe, expect, it } from 'vitest';
import { EMPTY_STORE, type StoredRun } from '../../../../../src/features/jobs/core/target/run-records.ts';
import { TargetRunStore } from '../../../../../src/features/jobs/target/store.ts';
import type { RestartState } from '../../../../../src/system/platform/stores.ts';
import { virtualHost } from '../../../../support/platform.ts';

const ID = '20261226-060000-aaaaaa';
const RUN: StoredRun = {
  id: ID,
  order: 1,
  term: { epoch: 1, coordinator: 'ops' },
  hasInput: true,
  revision: 0,
};

const INPUT = { input: Buffer.from('data') };

function rig() {
  const host = virtualHost();
  const open = (inherited?: RestartState) => {
    const { stores } = host.spawn({ ...(inherited && { inherited }) });
    return { stores, store: new TargetRunStore(stores.files) };
  };
  return { ...host, ...open(), open };
}

describe('TargetRunStore', () => {
  it('saves a run and its input, and loads them again', async () => {
    const { store, open, finish } = rig();
    expect(store.load()).toEqual(EMPTY_STORE);
    await finish(store.save(RUN, INPUT));
    expect(open().store.load()).toEqual({ ...EMPTY_STORE, runs: [RUN] });
    expect(String(await open().store.read(ID, 'input'))).toBe('data');
  });

  it('does not claim to have input that never reached the disk', async () => {
    const { store, finish } = rig();
    await finish(store.save(RUN, {}));
    expect(store.load().runs).toEqual([{ ...RUN, hasInput: false }]);
  });

  it('replaces all files of an evicted run with an entry in the index', async () => {
    const { store, disk, finish } = rig();
    disk.replace(new Map([[`job-runs/${ID}.output.tmp`, Buffer.from('left by an earlier release')]]));
    await finish(store.save(RUN, { ...INPUT, output: Buffer.from('out') }));
    const evicted = { horizon: '', runs: [{ id: ID, state: 'failed', round: 1, revision: 2 }] } as const;
    await finish(store.evict(evicted, [ID]));
    expect([...disk.files.keys()]).toEqual(['job-runs/evicted.json']);
    expect(store.load()).toEqual({ ...EMPTY_STORE, evicted });
  });

  it.each([
    [`${ID}.json`, '', 'is damaged', [ID]],
    [`${ID}.json`, '{"version":1,"id":7}', 'is damaged', [ID]],
    [`${ID}.json`, '{"version":2}', 'newer release', [ID]],
    ['evicted.json', '{"hor', 'is damaged', []],
  ])('reports a problem if %s contains %j', (name, text, problem, unreadable) => {
    const { store, disk } = rig();
    disk.replace(new Map([[`job-runs/${name}`, Buffer.from(text)]]));
    expect(store.load()).toMatchObject({ runs: [], unreadable, problem: expect.stringContaining(problem) });
  });

  it('does not write a run later that the target has rejected', async () => {
    const { store, disk, finish, pass } = rig();
    disk.isFull = true;
    await expect(finish(store.save(RUN, INPUT))).rejects.toMatchObject({ code: 'ERR_JOB_STORE' });
    store.correct(ID, undefined);
    disk.isFull = false;
    await pass(10_000);
    expect([disk.files.size, store.isSaved(ID)]).toEqual([0, true]);
  });

  it('passes a result and its output to the next process while the disk is stalled', async () => {
    const { store, stores, disk, open, pass } = rig();
    const run = { ...RUN, hasInput: false };
    disk.syncMs = 3_600_000;
    const saved = store.save(run, { output: Buffer.from('out') });
    await pass(100);
    store.stopWaiting();
    await expect(saved).rejects.toThrow('the agent is stopping');
    const next = open(stores.restartState()).store;
    expect([next.load().runs, String(Buffer.from(await next.read(ID, 'output')))]).toEqual([[run], 'out']);
  });
});
