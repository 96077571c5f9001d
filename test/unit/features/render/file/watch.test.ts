import { renameSync, rmSync, statSync, utimesSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { TargetWatch } from '../../../../../src/features/render/file/watch.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { put, scratch, spec, withoutPolling } from '../samples.ts';

const files = scratch();
withoutPolling();
const block = { begin: '# BEGIN x', end: '# END x', comment: '#', unique: undefined };
let isOpen: boolean | undefined = false;
const onChange = vi.fn();
let watch: TargetWatch;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] });
  isOpen = false;
  onChange.mockClear();
  watch = new TargetWatch(SYSTEM_CLOCK, onChange, async () => isOpen);
});
afterEach(() => {
  watch.stop();
  vi.useRealTimers();
});

/** Watches a file of two lines that the agent has just written. */
function watched(): string {
  const target = files.path('f');
  put(target, 'one\ntwo\n');
  watch.start(spec(target, { block }));
  watch.wasRight(statSync(target), 2);
  return target;
}

/** Returns the result of `quiet` and the number of seconds that the call took. */
async function asked(): Promise<readonly [answer: string | undefined, seconds: number]> {
  const began = Date.now();
  let answer: readonly [string | undefined] | undefined;
  void watch.quiet().then((why) => {
    answer = [why];
  });
  while (answer === undefined) await vi.advanceTimersByTimeAsync(100);
  return [answer[0], Math.round((Date.now() - began) / 1_000)];
}

describe('a watched file', () => {
  it('may be written immediately if no other process changes it', async () => {
    watched();
    isOpen = true;
    expect(await asked()).toEqual([undefined, 0]);
    expect(await watch.mayBeContinued()).toBe(true);
  });

  it('may be written three seconds after a change', async () => {
    put(watched(), 'one\ntwo\nthree\n');
    expect(await asked()).toEqual([undefined, 3]);
    expect(await watch.mayBeContinued()).toBe(false);
  });

  it.each([
    [false, undefined],
    [true, expect.stringContaining('open for writing')],
    [undefined, expect.stringContaining('has lost 1 line')],
  ])('may lose lines around an adopted block only if it is closed (open: %s)', async (open, answer) => {
    const target = watched();
    watch.start(spec(target, { block: { ...block, missing: 'adopt it' } }));
    put(target, 'one\n# BEGIN x\n# END x\n');
    isOpen = open;
    expect((await asked())[0]).toEqual(answer);
  });

  const LOST = expect.stringContaining('has lost 1 line');
  it.each([
    ['has the whole block', 'one\n# BEGIN x\na\nb\n# END x\n', false, undefined],
    ['has the whole block with CRLF', 'one\r\n# BEGIN x\r\na\r\nb\r\n# END x', false, undefined],
    ['has only the whole block', '# BEGIN x\na\nb\n# END x\n', false, undefined],
    ['is still open', 'one\n# BEGIN x\na\nb\n# END x\n', true, expect.stringContaining('open for writing')],
    ['may be open', 'one\n# BEGIN x\na\nb\n# END x\n', undefined, LOST],
    ['has a part of the content', 'one\n# BEGIN x\na\n# END x\n', false, LOST],
    ['ends inside the block', '# BEGIN x\n', false, LOST],
    ['ends before the block', 'one\n', false, LOST],
  ])(
    'that has lost lines gets the short wait only if closed and whole: %s',
    async (_, text, open, answer) => {
      const target = watched();
      watch.start(spec(target, { block }), 2, 'a\nb\n');
      put(target, text);
      isOpen = open;
      expect(await asked()).toEqual([answer, answer === undefined ? 3 : 5]);
    },
  );

  it('is not written while another process has it open, and triggers a notification when it is closed', async () => {
    put(watched(), 'one\n');
    isOpen = true;
    expect(await asked()).toEqual(['another program has the file open for writing', 5]);
    await vi.advanceTimersByTimeAsync(60_000);
    expect(onChange).not.toHaveBeenCalled();
    isOpen = false;
    await vi.advanceTimersByTimeAsync(1_000);
    expect(onChange).toHaveBeenCalledOnce();
    expect(await asked()).toEqual([undefined, 0]);
  });

  it('that was deleted is recreated immediately only if it had no lines from other programs', async () => {
    const target = watched();
    rmSync(target);
    expect(await asked()).toEqual([expect.stringContaining('everything outside the block is gone'), 5]);
    watch.start(spec(files.path('new'), { block }));
    expect(await asked()).toEqual([undefined, 0]);
  });

  it('is written at once after it was replaced by a complete file that no process is writing', async () => {
    const target = watched();
    put(files.path('other'), 'one\n');
    utimesSync(files.path('other'), 1, 1);
    renameSync(files.path('other'), target);
    expect(await asked()).toEqual([undefined, 0]);
  });

  it('is assumed to be open for a while after a change if open files cannot be detected', async () => {
    const target = watched();
    isOpen = undefined;
    expect(await watch.mayBeContinued()).toBe(false);
    put(target, 'one\ntwo\nthree\n');
    expect(await asked()).toEqual([undefined, 3]);
    expect(await watch.mayBeContinued()).toBe(true);
    await vi.advanceTimersByTimeAsync(600_000);
    expect(await watch.mayBeContinued()).toBe(false);
  });

  it('is not written after the agent stops', async () => {
    put(watched(), '');
    const asking = watch.quiet();
    await vi.advanceTimersByTimeAsync(1_000);
    watch.stop();
    expect(await asking).toBe('the agent is stopping, or the target has changed');
  });
});

describe('the reason to wait', () => {
  it('is available for health while another program has the file open', async () => {
    put(watched(), 'one\ntwo\nthree\n');
    isOpen = true;
    const quiet = watch.quiet();
    await vi.advanceTimersByTimeAsync(1_000);
    expect(watch.waitReason).toBe('another program has the file open for writing');
    isOpen = false;
    await vi.advanceTimersByTimeAsync(5_000);
    await quiet;
    expect(watch.waitReason).toBeUndefined();
  });
});
