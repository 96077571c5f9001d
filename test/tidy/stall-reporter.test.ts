import { expect, it, onTestFinished, vi } from 'vitest';
import { StallReporter } from '../support/stall-reporter.ts';

function startRun() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const end = vi.fn();
  const reporter = new StallReporter(end);
  reporter.onTestRunStart(
    ['later', 'done', 'stuck'].map((moduleId) => ({ moduleId, project: { name: 'fast' } })),
  );
  return { reporter, end };
}

it('ends a run five minutes after its last result, and names the started file first', () => {
  const { reporter, end } = startRun();
  reporter.onTestModuleQueued({ moduleId: 'stuck' });
  vi.advanceTimersByTime(299_000);
  reporter.onTestModuleEnd({ moduleId: 'done' });
  vi.advanceTimersByTime(299_000);
  expect(end).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1_000);
  expect(end.mock.calls).toEqual([[expect.stringMatching(/:\n {2}stuck\n {2}later \(not started\)\n$/)]]);
});

it('ends neither a run whose clock has jumped in a suspend, nor one that is over', () => {
  const { reporter, end } = startRun();
  vi.setSystemTime(Date.now() + 8 * 3_600_000);
  vi.advanceTimersByTime(1_000);
  reporter.onTestRunEnd();
  vi.advanceTimersByTime(600_000);
  expect(end).not.toHaveBeenCalled();
});
