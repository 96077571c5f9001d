import { existsSync, readdirSync, readlinkSync, writeSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { recover, writeInPlace } from '../../../../../src/features/render/file/in-place.ts';
import { openTarget } from '../../../../../src/features/render/file/target.ts';
import { needs } from '../../../../support/machine.ts';
import { put, scratch, text } from '../samples.ts';

const files = scratch();
const BEFORE = Buffer.from('the old lines\n');
const AFTER = Buffer.from('new lines, and more of them than before\n');

/** Simulates a full disk on which the target file can hold only `room` bytes. */
async function limitTarget(room: number): Promise<void> {
  const sample = await open(import.meta.filename);
  await sample.close();
  async function write(this: FileHandle, bytes: Buffer, offset: number, length: number, at: number) {
    const left = readlinkSync(`/proc/self/fd/${this.fd}`).endsWith('/f') ? room - at : length;
    if (left <= 0) throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
    return { bytesWritten: writeSync(this.fd, bytes, offset, Math.min(length, left), at) };
  }
  const spy = vi.spyOn(Object.getPrototypeOf(sample), 'write').mockImplementation(write as never);
  onTestFinished(() => spy.mockRestore());
}

describe('a write in place on a full disk', needs('/proc'), () => {
  it('is rolled back and leaves no temporary files', async () => {
    const paths = await openTarget(files.path('f'));
    put(paths.file, BEFORE.toString());
    await limitTarget(BEFORE.length);
    await expect(writeInPlace(paths, BEFORE, AFTER)).rejects.toThrow('ENOSPC');
    expect([text(paths.file), readdirSync(dirname(paths.file))]).toEqual([BEFORE.toString(), ['f']]);
  });

  it('that was interrupted is rolled back at the next start if it cannot be completed', async () => {
    const paths = await openTarget(files.path('f'));
    // The target does not exist yet, so this write fails and leaves its journal behind.
    await expect(writeInPlace(paths, BEFORE, AFTER)).rejects.toThrow('ENOENT');
    expect(existsSync(paths.journal)).toBe(true);
    put(paths.file, 'new lld lines\n');
    await limitTarget(BEFORE.length);
    expect([await recover(paths), text(paths.file)]).toEqual(['undone', BEFORE.toString()]);
    expect(existsSync(paths.journal)).toBe(false);
  });
});
