import { expect, it, vi } from 'vitest';
import { JOBS_TAG } from '../../../../../src/api/jobs.ts';
import { forgetCurrentRun, saveCurrentRun } from '../../../../../src/features/jobs/catch-up/settings.ts';
import { encodeJobsTag } from '../../../../../src/features/jobs/core/tag.ts';
import { idOf, planOf } from '../core/catch-up/plans.ts';

const OLD_KEY = `jobs/deploy/${idOf(2)}`;

async function save(order: number, set: () => Promise<unknown>) {
  const remove = vi.fn();
  const values = new Map([[OLD_KEY, '{"order":2,"args":["v2"]}']]);
  const operations = { 'setting-set': set, 'setting-delete': remove };
  const failure = await saveCurrentRun(
    { values, operations } as never,
    planOf('new', { order, coversAll: true }),
  );
  return { failure, deleted: remove.mock.calls.map(([{ key }]) => key) };
}

it('deletes the previous run when the new run is saved', async () => {
  expect(await save(3, async () => ({}))).toEqual({ failure: undefined, deleted: [OLD_KEY] });
});

it('fails a run that cannot be saved, and keeps the previous run', async () => {
  expect(await save(3, () => Promise.reject(new Error('no room')))).toEqual({
    failure: expect.stringContaining('no room'),
    deleted: [],
  });
});

it('fails a run if a later one is already the current run', async () => {
  expect(await save(1, async () => ({}))).toEqual({ failure: expect.stringContaining(idOf(2)), deleted: [] });
});

it.each([
  ['has covered all hosts', 'succeeded', ['web1', 'web2'], false, [OLD_KEY]],
  ['has failed', 'failed', ['web1', 'web2'], false, []],
  ['has omitted a host', 'succeeded', ['web1'], false, []],
  ['has reached a host that has catch_up by now', 'succeeded', ['web1', 'web2'], true, []],
])('a run without catch_up that %s deletes: %s', (_title, state, targets, catchUp, deleted) => {
  const remove = vi.fn();
  const settings = {
    values: new Map([[OLD_KEY, '{"order":2,"args":["v2"]}']]),
    operations: { 'setting-delete': remove },
  };
  const host = (name: string, catchUp: boolean) => {
    const job = { name: 'deploy', drain: true, reboot: false, signed: false, catchUp };
    return { name, tags: new Map([[JOBS_TAG, encodeJobsTag([job])]]) };
  };
  const members = [{ name: 'lb', tags: new Map() }, host('web1', false), host('web2', catchUp)];
  forgetCurrentRun(
    settings,
    { state, job: 'deploy', plan: { request: { targets } }, by: 'anna' },
    () => members,
  );
  expect(remove.mock.calls.map(([{ key }]) => key)).toEqual(deleted);
});
