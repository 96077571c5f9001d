import { describe, expect, it } from 'vitest';
import { type ReloadOutcome, ReloadRequests } from '../../../../src/agent/reload/requests.ts';
import { CodedError } from '../../../../src/base/errors.ts';

const applied = (key: string): ReloadOutcome => ({ applied: [key], needs_restart: [], warnings: [] });

describe('ReloadRequests', () => {
  it('answers requests that arrive during a reload with the result of the next one', async () => {
    const requests = new ReloadRequests();
    const late: Promise<unknown>[] = [];
    await requests.serve(async () => {
      late.push(requests.operations.reload(), requests.operations.reload());
      return applied('first');
    });
    await requests.arrived();
    await requests.serve(async () => applied('second'));
    expect(await Promise.all(late)).toEqual([applied('second'), applied('second')]);
  });

  it('warns without the reason until a reload succeeds', async () => {
    const requests = new ReloadRequests();
    await requests.serve(async () => new CodedError('ERR_RELOAD', 'secret'));
    expect(requests.problems()).toMatchObject([{ what: 'reload', severity: 'warning' }]);
    expect(JSON.stringify(requests.problems())).not.toContain('secret');
    await requests.serve(async () => applied('tags'));
    expect(requests.problems()).toEqual([]);
  });

  it('refuses pending and later requests when the agent stops', async () => {
    const requests = new ReloadRequests();
    const pending = requests.operations.reload();
    await requests.release();
    await expect(pending).rejects.toThrow('stopping');
    await expect(requests.operations.reload()).rejects.toThrow('stopping');
  });
});
