import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { repeat, sleep, startTimer, within, withinIdle } from '../../../src/system/timers.ts';

const DAY_MS = 24 * 60 * 60 * 1_000;

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
});

describe('a timer', () => {
  it.each([1, 1_000, 24 * DAY_MS, 25 * DAY_MS, 30 * DAY_MS, 400 * DAY_MS])(
    'of %i ms fires after that time',
    (ms) => {
      const action = vi.fn();
      startTimer(action, ms);
      vi.advanceTimersByTime(ms - 1);
      expect(action).not.toHaveBeenCalled();
      vi.advanceTimersByTime(100);
      expect(action).toHaveBeenCalledOnce();
      expect(vi.getTimerCount()).toBe(0);
    },
  );

  it('that is cancelled in its second month never fires', () => {
    const action = vi.fn();
    const timer = startTimer(action, 90 * DAY_MS);
    vi.advanceTimersByTime(40 * DAY_MS);
    clearTimeout(timer);
    vi.advanceTimersByTime(90 * DAY_MS);
    expect(action).not.toHaveBeenCalled();
  });

  it('restarts on refresh, both before and after it has fired', () => {
    const action = vi.fn();
    const timer = startTimer(action, 1_000);
    vi.advanceTimersByTime(600);
    timer.refresh();
    vi.advanceTimersByTime(600);
    expect(action).not.toHaveBeenCalled();
    vi.advanceTimersByTime(400);
    timer.refresh();
    vi.advanceTimersByTime(1_000);
    expect(action).toHaveBeenCalledTimes(2);
  });

  it('with an infinite delay never fires', () => {
    const action = vi.fn();
    startTimer(action, Number.POSITIVE_INFINITY);
    vi.advanceTimersByTime(400 * DAY_MS);
    expect(action).not.toHaveBeenCalled();
  });
});

describe('repeat', () => {
  it('calls until the abort, also every month', () => {
    const action = vi.fn();
    const over = new AbortController();
    repeat(action, 30 * DAY_MS, over.signal);
    vi.advanceTimersByTime(61 * DAY_MS);
    expect(action).toHaveBeenCalledTimes(2);
    over.abort();
    vi.advanceTimersByTime(61 * DAY_MS);
    expect(action).toHaveBeenCalledTimes(2);
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe('pause and within', () => {
  it('leave no timer behind when they are cut short', async () => {
    const over = new AbortController();
    const paused = sleep(DAY_MS, { signal: over.signal });
    over.abort();
    await paused;
    await sleep(DAY_MS, { signal: over.signal });
    expect(await within(DAY_MS, Promise.resolve(7))).toBe(7);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('time out after the given time', async () => {
    const late = within(DAY_MS, new Promise(() => {}));
    await vi.advanceTimersByTimeAsync(DAY_MS);
    expect(await late).toBeUndefined();
  });
});

describe('a wait that counts only idle time', () => {
  /** Returns how long the wait lasts in a process that is idle for this share of the time. */
  async function waitedMs(idleShare: number): Promise<number> {
    const use = vi.spyOn(performance, 'eventLoopUtilization');
    use.mockReturnValue({ idle: 50 * idleShare, active: 0, utilization: 0 });
    const began = Date.now();
    const ended = withinIdle(1_000, new Promise(() => {})).then(() => Date.now() - began);
    await vi.runAllTimersAsync();
    use.mockRestore();
    return ended;
  }

  it.each([
    ['on time if the process is idle', 1, 1_000],
    ['later if the process computes', 0.1, 10_000],
    ['on time if the process has been suspended', 100, 1_000],
    ['even if the process is never idle', 0, 30_000],
  ])('ends %s', async (_title, idleShare, ms) => {
    expect(await waitedMs(idleShare)).toBe(ms);
  });
});
