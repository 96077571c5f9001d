import { expect, it, onTestFinished, vi } from 'vitest';
import { until } from '../support/until.ts';

const refused = (): Promise<never> => Promise.reject(new Error('refused'));

it('returns the first value that is not false, undefined or null', async () => {
  const values = [false, undefined, null, 0];
  expect(await until(() => values.shift())).toBe(0);
});

it('retries a probe that throws, unless failFast is set', async () => {
  const probe = () => vi.fn(async () => 'up').mockImplementationOnce(refused);
  expect(await until(probe())).toBe('up');
  await expect(until(probe(), { failFast: true })).rejects.toThrow(/^refused$/);
});

it('times out under fake timers, and reports the description, the last error and the context', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const wait = until('the port', refused, { limitMs: 20, context: () => 'the log' });
  await expect(wait).rejects.toThrow('not within 20 ms: the port\nError: refused\nthe log');
});
