import { readlinkSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { onTestFinished, vi } from 'vitest';
import { skipWithout } from './machine.ts';

export interface StalledSync {
  /** The number of calls that have been stalled so far. */
  readonly count: number;
  /** Ends the stall for all calls, including later ones. */
  resume(): void;
}

/** Stalls `FileHandle.sync` in this process for the paths that `isStalled` selects, at most until the test ends. */
export async function stallSync(isStalled: (path: string) => boolean): Promise<StalledSync> {
  skipWithout('/proc');
  const sample = await open(import.meta.filename);
  await sample.close();
  const prototype = Object.getPrototypeOf(sample) as FileHandle;
  const { sync } = prototype;
  const stall = { count: 0, resume: (): void => undefined };
  const resumed = new Promise<void>((resolve) => {
    stall.resume = resolve;
  });
  const spy = vi.spyOn(prototype, 'sync').mockImplementation(async function (this: FileHandle) {
    if (isStalled(readlinkSync(`/proc/self/fd/${this.fd}`))) {
      stall.count += 1;
      await resumed;
    }
    await sync.call(this);
  });
  onTestFinished(() => {
    stall.resume();
    spy.mockRestore();
  });
  return stall;
}
