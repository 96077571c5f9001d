import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { WritableFiles } from '../../../../src/agent/systemd/writable-files.ts';
import type { Clock } from '../../../../src/system/platform/clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const clock = {
  now: () => Date.now(),
  after: (ms: number, action: () => void) => {
    const timer = setTimeout(action, ms);
    return () => clearTimeout(timer);
  },
} as Clock;

function watched() {
  const file: { version: string | undefined } = { version: undefined };
  const bind = vi.fn(async (_path: string) => {
    file.version = undefined;
  });
  const log = vi.fn();
  const mounts = { files: async () => ['/etc/hosts'], detachedVersion: async () => file.version, bind };
  const files = new WritableFiles({ clock, mounts, log });
  onTestFinished(() => files.stop());
  return { file, bind, log, files };
}

describe('a single file in ReadWritePaths', () => {
  it('is mounted once after each replacement', async () => {
    const { file, bind, files } = watched();
    for (const version of [undefined, 'a', 'b']) {
      file.version = version;
      await vi.advanceTimersByTimeAsync(5_000);
    }
    expect(bind.mock.calls.map(([path]) => path)).toEqual(['/etc/hosts', '/etc/hosts']);
    expect(files.problems()).toEqual([]);
  });

  it('is reported but not mounted while it keeps being replaced', async () => {
    const { file, bind, files } = watched();
    for (let version = 0; version < 50; version += 1) {
      file.version = `${version}`;
      await vi.advanceTimersByTimeAsync(100);
    }
    expect(bind).not.toHaveBeenCalled();
    expect(files.problems()).toMatchObject([{ what: 'sandbox' }]);
  });

  it('is reported with the fix while systemd refuses, and is retried', async () => {
    const { file, bind, log, files } = watched();
    bind.mockRejectedValueOnce(new Error('Unknown command verb bind'));
    file.version = 'a';
    await vi.advanceTimersByTimeAsync(5_000);
    expect(files.problems()[0]?.next).toContain('reeve restart -service');
    expect(log).toHaveBeenCalledExactlyOnceWith('WARN', expect.stringContaining('Unknown command verb'));
    await vi.advanceTimersByTimeAsync(10_000);
    expect(files.problems()).toEqual([]);
  });

  it('is mounted only once if its file system is read-only', async () => {
    const { file, bind, files } = watched();
    bind.mockResolvedValue();
    file.version = 'a';
    await vi.advanceTimersByTimeAsync(60_000);
    expect(bind).toHaveBeenCalledOnce();
    expect(files.problems()).toHaveLength(1);
  });
});
