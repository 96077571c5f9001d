import { join } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { codeOf } from '../../system/errors.ts';
import { makePrivateDirectory } from '../../system/files/files.ts';
import { holderOf, type Lock, lockFile } from '../../system/files/lock.ts';
import { refuseUntrustedPath } from '../../system/files/safe-path.ts';
import { commandOf } from '../../system/programs/processes.ts';
import { repeat } from '../../system/timers.ts';
import { fileErrorText } from '../config/read/file.ts';

const LOCK_NAME = 'agent.lock';
const PROBE_NAME = 'restart.lock';

/** Interval between attempts to use an unavailable directory. */
const RETRY_MS = 30_000;

/** A stalled disk must not keep the agent from stopping, or keep the lock from the new process of a restart. */
const MAX_RELEASE_MS = 500;

/** Error codes that mean the path can never be a directory. They are treated as configuration errors. */
const NO_DIRECTORY: ReadonlySet<string> = new Set(['ENOTDIR', 'EEXIST', 'ENAMETOOLONG']);

/**
 * Creates the directory if necessary and locks it for this process. If that is not currently possible, for example on a
 * read-only disk, the agent continues without the directory and retries.
 *
 * @param warn called when the directory is unavailable and when it becomes available again. Also called if flock is
 * missing, because a second agent cannot be detected without flock.
 * @throws CodedError `ERR_STATE_DIR_IN_USE`, naming the lock holder if known, or `ERR_STATE_DIR` if the path is not a
 * directory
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
      warn(
        `Cannot lock state directory '${path}': ${why}. Nothing prevents a second agent from using the directory.`,
      );
      return { release: async () => {} };
    }
    const why = `State directory '${path}': ${fileErrorText(file, error)}`;
    if (NO_DIRECTORY.has(code)) throw new CodedError('ERR_STATE_DIR', why, { cause: error });
    warn(
      `${why}; no state is saved until the directory is usable; the agent retries every ${RETRY_MS / 1_000}s`,
    );
    return lockLater(path, file, warn);
  }
}

/**
 * Creates, writes and removes a file, as a restart does with the lock file and the RPC socket. Resolves when the disk has
 * answered, even with an error, because an agent can start on a full or read-only disk.
 */
export async function probeStateDirectory(path: string): Promise<void> {
  try {
    refuseUntrustedPath(path);
    await (await lockFile(join(path, PROBE_NAME), path, 0))?.release();
  } catch {
    // The new process reports the error.
  }
}

async function lockNow(path: string, file: string): Promise<Lock> {
  await makePrivateDirectory(path);
  refuseUntrustedPath(path);
  const lock = await lockFile(file, path, 0);
  if (lock !== undefined) return { release: () => lock.release(MAX_RELEASE_MS) };
  throw new CodedError(
    'ERR_STATE_DIR_IN_USE',
    `State directory '${path}' is in use by ${holderText(file)}; stop the other agent or choose another -state-dir`,
  );
}

function lockLater(path: string, file: string, warn: (text: string) => void): Lock {
  const tries = new AbortController();
  let lock: Lock | undefined;
  const tryAgain = async (): Promise<void> => {
    const got = await lockNow(path, file).catch(() => undefined);
    if (got === undefined) return;
    if (tries.signal.aborted) await got.release();
    else {
      lock = got;
      tries.abort();
      warn(`State directory '${path}' can be used again`);
    }
  };
  repeat(() => void tryAgain(), RETRY_MS, tries.signal);
  return {
    release: async () => {
      tries.abort();
      await lock?.release();
    },
  };
}

function holderText(file: string): string {
  const pid = holderOf(file);
  const command = pid === undefined ? undefined : commandOf(pid);
  // If the lock holder runs in another container, only its PID is known. That PID is meaningless in the agent's
  // namespace.
  return command === undefined ? 'another agent' : `process ${pid} (${command})`;
}
