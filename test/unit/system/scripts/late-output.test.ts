import { PassThrough } from 'node:stream';
import { afterEach, expect, it, vi } from 'vitest';
import { OUTPUT_GRACE_MS } from '../../../../src/system/programs/outputs.ts';
import { RunningProgram } from '../../../../src/system/programs/running-program.ts';

afterEach(() => void vi.useRealTimers());

it('keeps output that is read only after a stall has used up the grace period', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const output = new PassThrough();
  const exited = Promise.resolve({ type: 'code', code: 0 } as const);
  const { done } = new RunningProgram({
    channels: {
      spawn: () => ({ exited, group: undefined, outputs: [output], pipes: [], input: undefined }),
      release() {},
    },
    timeoutMs: 0,
    termGraceMs: 0,
  });
  await exited;
  vi.advanceTimersByTime(OUTPUT_GRACE_MS);
  output.end('42\n');
  expect(Buffer.from((await done).output).toString()).toBe('42\n');
});
