import { describe, expect, it } from 'vitest';
import {
  ANCHOR_INTERVAL_MS,
  IDLE_CHECK_MS,
  joinDelayMs,
  rejoinLoop,
} from '../../../../src/features/discovery/retry-join.ts';
import type { ReachReport } from '../../../../src/runtime/network/join-failures.ts';

interface Script {
  /** What each look finds; an error is thrown. The search ends after the last one. */
  readonly looks: readonly (ReachReport | Error)[];
  /** Whether somebody is wanted, look by look; always, if absent. */
  readonly wanted?: readonly boolean[];
  readonly firstMs?: number;
}

async function run({ looks, wanted, firstMs = 1_000 }: Script) {
  const controller = new AbortController();
  const slept: number[] = [];
  const log: string[] = [];
  const wants = [...(wanted ?? [])];
  const left = [...looks];
  await rejoinLoop({
    what: 'anchors',
    wanted: () => wants.shift() ?? true,
    firstMs,
    capMs: 30_000,
    reach: () => {
      const next = left.shift();
      if (left.length === 0) controller.abort();
      return next instanceof Error
        ? Promise.reject(next)
        : Promise.resolve(next ?? { missing: [], contacted: 0 });
    },
    sleep: (ms) => {
      slept.push(ms);
      return Promise.resolve();
    },
    random: () => 1,
    log: (level, text) => void log.push(`${level} ${text}`),
    signal: controller.signal,
  });
  return { slept, log };
}

const missing = (...labels: string[]): ReachReport => ({ missing: labels, contacted: 0 });

describe('looking for members', () => {
  it('the first attempt is immediate, and the backoff doubles up to the cap', async () => {
    const { slept } = await run({ looks: Array.from({ length: 7 }, () => missing('a:1')) });
    expect(slept).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
  });

  it('the backoff is constant if it starts at the cap', async () => {
    const { slept } = await run({ looks: [missing('a:1'), missing('a:1')], firstMs: 30_000 });
    expect(slept).toEqual([30_000, 30_000]);
  });

  it('contacts no address while no member is needed, and resets the backoff afterwards', async () => {
    const looks = [missing('a:1'), missing('a:1'), missing('a:1')];
    const { slept } = await run({ looks, wanted: [true, true, false, false, true] });
    expect(slept).toEqual([1_000, 2_000, IDLE_CHECK_MS, IDLE_CHECK_MS, 1_000]);
  });

  it('logs the same absence once, and logs again for a different absence or a success', async () => {
    const found: ReachReport = { missing: ['b:1'], contacted: 1 };
    const { log } = await run({
      looks: [missing('b:1', 'a:1'), missing('a:1', 'b:1'), found, missing(), missing('b:1')],
    });
    expect(log).toEqual([
      'INFO looking for anchors: a:1, b:1',
      'DEBUG looking for anchors: a:1, b:1',
      'INFO looking for anchors: b:1',
      'INFO reached 1 of anchors',
      'INFO looking for anchors: b:1',
    ]);
  });

  it('an error is logged and does not stop the loop', async () => {
    const { log, slept } = await run({ looks: [new Error('no file'), missing('a:1')] });
    expect(log).toEqual(['WARN cannot look for anchors: no file', 'INFO looking for anchors: a:1']);
    expect(slept).toHaveLength(2);
  });

  it.each([
    [1, 0, 500],
    [1, 1, 1_000],
    [3, 0.5, 3_000],
    [6, 0, 15_000],
    [10_000, 1, 30_000],
  ])('attempt %i with chance %f pauses %i ms', (attempt, chance, ms) => {
    expect(joinDelayMs(attempt, 1_000, 30_000, chance)).toBe(ms);
  });

  it('anchors are looked for often enough to heal within a minute', () => {
    expect(joinDelayMs(1, ANCHOR_INTERVAL_MS, ANCHOR_INTERVAL_MS, 1)).toBeLessThanOrEqual(30_000);
  });
});
