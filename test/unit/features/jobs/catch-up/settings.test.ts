import { expect, it, vi } from 'vitest';
import type { RunStatus } from '../../../../../src/api/jobs.ts';
import { CurrentRunWriter } from '../../../../../src/features/jobs/catch-up/settings.ts';
import { idOf, planOf } from '../core/catch-up/plans.ts';

const OLD_KEY = `jobs/deploy/${idOf(1)}`;
const ENDED = {
  id: idOf(2),
  plan: planOf('v2', { order: 2, coversAll: true }),
  state: 'succeeded',
  targets: [{ node: 'web1', state: 'succeeded' }],
} as unknown as RunStatus;

async function end(set: () => Promise<unknown>) {
  const remove = vi.fn();
  const values = new Map([[OLD_KEY, '{"order":1,"args":["v1"]}']]);
  const operations = { 'setting-set': set, 'setting-delete': remove };
  const writer = new CurrentRunWriter({ values, operations } as never, () => undefined);
  void writer.runEnded(ENDED);
  return { result: await writer.confirmed(ENDED), deleted: remove.mock.calls.map(([{ key }]) => key) };
}

it('deletes the previous run when the new run is saved', async () => {
  expect(await end(async () => ({}))).toEqual({ result: ENDED, deleted: [OLD_KEY] });
});

it('fails a run that cannot be saved, and keeps the previous run', async () => {
  expect(await end(() => Promise.reject(new Error('no room')))).toMatchObject({
    result: { state: 'failed', reason: expect.stringContaining('no room'), isUnsaved: true },
    deleted: [],
  });
});
