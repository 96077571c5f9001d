import { CodedError, messageOf } from '../../../base/errors.ts';
import { inRenderSlot } from '../../../system/files/disk-slots.ts';
import { hasFlock, type Lock, lockFile } from '../../../system/files/lock.ts';
import { within } from '../../../system/timers.ts';
import type { Target } from './target.ts';

/** How long to wait for another writer to release the lock. */
const LOCK_WAIT_MS = 30_000;

/** For each file, resolves when the renderers of this process that use the file or wait for it have finished. */
const turns = new Map<string, Promise<unknown>>();

/**
 * Runs `work` while no other renderer of this process uses the file. The lock file alone does not ensure that, because
 * renderers that cannot write to the file's directory each have their own lock file.
 * @throws CodedError `ERR_RENDER_LOCK` if the wait times out
 */
export async function inTurn<T>({ path }: Target, work: () => Promise<T> | T): Promise<T> {
  const before = turns.get(path);
  const isFree = before === undefined ? Promise.resolve(true) : within(LOCK_WAIT_MS, before);
  const result = isFree.then((free) => (free === undefined ? Promise.reject(stayedLocked(path)) : work()));
  const after: Promise<unknown> = Promise.allSettled([before, result]).then(
    () => turns.get(path) === after && turns.delete(path),
  );
  turns.set(path, after);
  return await result;
}

/**
 * Runs `work` while holding an advisory lock on the file. The lock keeps other agents and the event handler scripts
 * from writing at the same time. On a system without flock(1), such as macOS, the file is written without a lock.
 * @throws CodedError `ERR_RENDER_LOCK` if the wait times out or the lock cannot be taken
 */
export function withLock<T>(target: Target, work: () => Promise<T>): Promise<T> {
  return inTurn(target, () => (hasFlock() ? withLockFile(target, work) : work()));
}

async function withLockFile<T>(target: Target, work: () => Promise<T>): Promise<T> {
  let lock: Lock | undefined;
  try {
    lock = await lockFile(target.lock, target.helpers.at('.'), LOCK_WAIT_MS, inRenderSlot);
  } catch (error) {
    throw new CodedError('ERR_RENDER_LOCK', `${target.path}: ${messageOf(error)}`, { cause: error });
  }
  if (lock === undefined) throw stayedLocked(target.path);
  try {
    return await work();
  } finally {
    await lock.release();
  }
}

function stayedLocked(path: string): CodedError {
  return new CodedError('ERR_RENDER_LOCK', `${path} stayed locked for ${LOCK_WAIT_MS / 1_000} seconds`);
}
