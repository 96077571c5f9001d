import { join } from 'node:path';
import { CodedError } from '../base/errors.ts';
import { fileErrorText } from '../config/read/file.ts';
import { codeOf } from '../system/errors.ts';
import { makePrivateDirectory } from '../system/files.ts';
import { holderOf, type Lock, lockFile } from '../system/lock.ts';
import { commandOf } from '../system/processes.ts';
import { refuseUntrustedPath } from '../system/safe-path.ts';
import { repeat } from '../system/timers.ts';

const LOCK_NAME = 'agent.lock';

/** How often a directory that cannot be used is tried again. */
const RETRY_MS = 30_000;

/** A path that can never be a directory: a mistake in the configuration. */
const NO_DIRECTORY: ReadonlySet<string> = new Set(['ENOTDIR', 'EEXIST', 'ENAMETOOLONG']);

/**
 * Makes the directory if it is missing and locks it for this process. Where that cannot be now, as on a disk that is read-only,
 * the agent goes on without it, and it is tried again.
 *
 * @param warn told what is missing and when it is there, and where there is no flock, so that a second agent would not be
 * noticed
 * @throws CodedError `ERR_STATE_DIR_IN_USE` naming the process that has it where that can be known, `ERR_STATE_DIR` for a path
 * that is no directory
 */
export async function lockStateDirectory(path: string, warn: (text: string) => void): Promise<Lock> {
  const file = join(path, LOCK_NAME);
  try {
    return await lockNow(path, file);
  } catch (error) {
    const code = codeOf(error);
    if (code === 'ERR_STATE_DIR_IN_USE') throw error;
    if (code === 'ERR_LOCK_PROGRAM') {
      const why = fileErrorText(file, error, 'lock');
      warn(`State directory '${path}' is not locked, so that no second agent may use it: ${why}`);
      return { release: () => {} };
    }
    const why = `State directory '${path}': ${fileErrorText(file, error)}`;
    if (NO_DIRECTORY.has(code)) throw new CodedError('ERR_STATE_DIR', why, { cause: error });
    warn(`${why}; nothing is kept there until it can be, which is tried every ${RETRY_MS / 1_000}s`);
    return lockLater(path, file, warn);
  }
}

async function lockNow(path: string, file: string): Promise<Lock> {
  makePrivateDirectory(path);
  refuseUntrustedPath(path);
  const lock = await lockFile(file, path, 0);
  if (lock !== undefined) return lock;
  throw new CodedError(
    'ERR_STATE_DIR_IN_USE',
    `State directory '${path}' is in use by ${holderText(file)}; stop it or choose another -state-dir`,
  );
}

function lockLater(path: string, file: string, warn: (text: string) => void): Lock {
  const tries = new AbortController();
  let lock: Lock | undefined;
  const tryAgain = async (): Promise<void> => {
    const got = await lockNow(path, file).catch(() => undefined);
    if (got === undefined) return;
    if (tries.signal.aborted) got.release();
    else {
      lock = got;
      tries.abort();
      warn(`State directory '${path}' can be used again`);
    }
  };
  repeat(() => void tryAgain(), RETRY_MS, tries.signal);
  return {
    release: () => {
      tries.abort();
      lock?.release();
    },
  };
}

function holderText(file: string): string {
  const pid = holderOf(file);
  const command = pid === undefined ? undefined : commandOf(pid);
  // Of a process in another container only the number is known, and it means nothing here.
  return command === undefined ? 'another agent' : `process ${pid} (${command})`;
}
