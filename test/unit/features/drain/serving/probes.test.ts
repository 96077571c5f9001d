import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Probes } from '../../../../../src/features/drain/serving/probes.ts';
import { type Clock, sleep } from '../../../../../src/system/platform/clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const clock = {
  now: () => Date.now(),
  after(ms: number, action: () => void) {
    const timer = setTimeout(action, ms);
    return () => clearTimeout(timer);
  },
} as Clock;

function rig() {
  const state = { tookMs: 1, count: 0 };
  const probes = new Probes({
    clock,
    signal: AbortSignal.any([]),
    async probeServer() {
      state.count += 1;
      const text = String(state.count);
      await sleep(clock, state.tookMs);
      return { outcome: 'answered', text };
    },
  });
  /** Resolves to the number of the probe whose result is used, 500 ms later. */
  const ask = async (reuseMs = 0, maxAgeMs = 25_000): Promise<string | undefined> => {
    const result = probes.result({ ip: '10.0.0.2', port: 80 }, undefined, { reuseMs, maxAgeMs });
    await vi.advanceTimersByTimeAsync(500);
    return (await result)?.text;
  };
  return { state, ask };
}

it('reuses a result, unless its probe has begun before the time that the caller accepts', async () => {
  const { ask } = rig();
  expect([await ask(), await ask(5_000), await ask(5_000, 100)]).toEqual(['1', '1', '2']);
});

it("lets a slow server's last result stand in, but not that of a server that has only now become slow", async () => {
  const { state, ask } = rig();
  await ask();
  state.tookMs = 1_200;
  expect([await ask(), await ask(), await ask(), await ask(), await ask(0, 100)]).toEqual([
    undefined,
    undefined,
    '2',
    '2',
    undefined,
  ]);
  expect(state.count).toBe(3);
});
