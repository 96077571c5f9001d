import { expect, it, vi } from 'vitest';
import type { RunHistory } from '../../../../src/system/scripts/history.ts';
import { plainOutcome } from '../../../../src/system/scripts/outcome.ts';
import { recordedRun } from '../../../../src/system/scripts/runner.ts';

it('starts only an urgent run while the record of the run is being saved', async () => {
  const history = {
    begin: () => ({ id: 1, saved: new Promise(() => undefined) }),
    end() {},
  } as unknown as RunHistory;
  const start = { handler: 'duty.vip', cause: 'event', attempt: 1, about: 'duty-lost' } as const;
  const begin = vi.fn(() => ({ done: Promise.resolve(plainOutcome(true, 'exit status 0')), stop() {} }));
  recordedRun(history, start, begin);
  expect(await recordedRun(history, start, begin, true).done).toMatchObject({ ok: true });
  expect(begin).toHaveBeenCalledTimes(1);
});
