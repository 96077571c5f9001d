import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, linkSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Lock, lockFile } from '../../../../src/system/files/lock.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { needs } from '../../../support/machine.ts';

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
});

const lock = (waitMs = 0): Promise<Lock | undefined> => lockFile(join(directory, 'lock'), directory, waitMs);

/** Starts a process that holds the lock on `path` until the process is killed. */
async function holder(path: string): Promise<{ kill(): Promise<void> }> {
  const child = spawn('flock', ['-o', path, 'sh', '-c', 'echo locked; exec sleep 60'], {
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
  });
  await once(child.stdout, 'data');
  return {
    kill: async () => {
      process.kill(-(child.pid ?? 0), 'SIGKILL');
      await once(child, 'exit');
    },
  };
}

describe('a lock', needs({ program: 'flock' }), () => {
  it('is held by one process at a time and leaves nothing behind', async () => {
    const held = await lock();
    expect(await lock()).toBeUndefined();
    const next = lock(5_000);
    await held?.release();
    const taken = await next;
    expect(taken).toBeDefined();
    expect(await lock()).toBeUndefined();
    await taken?.release();
    expect(readdirSync(directory)).toEqual([]);
  });

  it('is released if its holder is killed', async () => {
    const other = await holder(join(directory, 'lock'));
    expect(await lock()).toBeUndefined();
    await other.kill();
    const held = await lock();
    expect(held).toBeDefined();
    await held?.release();
  });

  it(
    'is not blocked by a file that another user planted, and is not written to a file owned by root',
    needs('root'),
    async () => {
      const path = join(directory, 'lock');
      chmodSync(directory, 0o1777);
      writeFileSync(path, '');
      chownSync(path, 65_534, 65_534);
      const other = await holder(path);
      const held = await lock();
      expect(held).toBeDefined();
      await held?.release();
      await other.kill();

      const secret = join(directory, 'secret');
      writeFileSync(secret, 'of root, and longer than a number', { mode: 0o600 });
      linkSync(secret, path);
      await (await lock())?.release();
      expect(readFileSync(secret, 'utf8')).toBe('of root, and longer than a number');
    },
  );

  it('is not reported as held by another process if the file system does not support locks', async () => {
    writeFileSync(join(directory, 'flock'), '#!/bin/sh\necho "flock: 3: No locks available" >&2\nexit 71\n', {
      mode: 0o755,
    });
    vi.stubEnv('PATH', directory);
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(lock()).rejects.toMatchObject({
      code: 'ERR_LOCK_PROGRAM',
      message: expect.stringContaining('No locks available'),
    });
  });

  it('cannot be blocked by a user who can only read the directory', async () => {
    const other = await holder(directory);
    const held = await lock();
    expect(held).toBeDefined();
    await held?.release();
    await other.kill();
  });
});
