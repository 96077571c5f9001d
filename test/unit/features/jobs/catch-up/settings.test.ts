import { expect, it, vi } from 'vitest';
import { saveCurrentRun } from '../../../../../src/features/jobs/catch-up/settings.ts';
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
