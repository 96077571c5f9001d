import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { requireSpawnDescriptors } from '../../system/programs/descriptors.ts';
import type { Environment } from '../../system/programs/run-program.ts';

/** This environment variable is set in a process that was started by `reeve restart`. */
export const RESTART_VARIABLE = 'REEVE_RESTARTED';

/** A command prefix that makes the kernel kill the child process when its parent exits, even if the child hangs. */
const DIE_WITH_PARENT = ['setpriv', '--pdeathsig', 'KILL', '--'] as const;
const MAX_PROBE_MS = 2_000;

/**
 * Returns a function that starts the program again with this process's arguments and environment. Call it at startup,
 * before the agent changes its environment and before an upgrade changes the files.
 */
export function launcher(isSingleExecutable: boolean): () => ChildProcess {
  const env: NodeJS.ProcessEnv = { ...process.env, [RESTART_VARIABLE]: '1' };
  // The new process takes over the watchdog pings from this process.
  if (env['WATCHDOG_PID'] === String(process.pid)) delete env['WATCHDOG_PID'];
  const program = invokedPath(process.argv0, process.execPath, env);
  const args = isSingleExecutable ? process.argv.slice(2) : [...process.execArgv, ...process.argv.slice(1)];
  return () => {
    requireSpawnDescriptors();
    const [setpriv, ...options] = DIE_WITH_PARENT;
    const prefix =
      spawnSync(setpriv, [...options, 'true'], { stdio: 'ignore', timeout: MAX_PROBE_MS }).status === 0
        ? DIE_WITH_PARENT
        : [];
    const [file = program, ...rest] = [...prefix, program, ...args];
    return spawn(file, rest, { env, stdio: ['inherit', 'inherit', 'inherit', 'ipc'] });
  };
}

/**
 * Returns the path by which the executable was invoked. Unlike `execPath`, this path keeps symlinks. If an upgrade
 * points the symlink at a new release, a restart therefore runs the new release.
 */
export function invokedPath(argv0: string, execPath: string, env: Environment): string {
  const directories = argv0.includes('/') ? [''] : (env['PATH'] ?? '').split(delimiter);
  for (const directory of directories) {
    try {
      const path = resolve(directory, argv0);
      if (realpathSync.native(path) === execPath) return path;
    } catch {
      // The executable is not in this directory.
    }
  }
  return execPath;
}
