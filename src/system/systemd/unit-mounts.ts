// The bind mounts that make single files writable in the sandbox of this process's systemd unit.

import { readFileSync } from 'node:fs';
import { access, constants, readFile, stat } from 'node:fs/promises';
import { tryOr } from '../../base/try-or.ts';
import { codeOf } from '../errors.ts';
import { locate } from '../files/safe-path.ts';
import type { Environment } from '../programs/run-program.ts';
import { systemctl } from './systemctl.ts';

const MAX_COMMAND_MS = 10_000;

export interface UnitMounts {
  /** Lists the paths in `ReadWritePaths` that are not directories. The list is empty outside a system service. */
  files(signal: AbortSignal): Promise<readonly string[]>;
  /** Returns a key for the current version of a file that has lost its mount. Returns undefined for any other path. */
  detachedVersion(path: string): Promise<string | undefined>;
  /** Asks systemd to mount the host's current file at the same path in the sandbox. */
  bind(path: string, signal: AbortSignal): Promise<void>;
}

export function unitMounts(env: Environment): UnitMounts {
  let unit: string | undefined;
  return {
    files: async (signal) => {
      const invocation = env['INVOCATION_ID'];
      if (invocation === undefined) return [];
      unit = /\/([^/\n]+\.service)$/m.exec(await readFile('/proc/self/cgroup', 'utf8'))?.[1];
      if (unit === undefined) return [];
      const properties = '--property=InvocationID,ReadWritePaths,ReadOnlyPaths,InaccessiblePaths';
      const paths = writablePaths(
        await systemctl(['show', properties, '--', unit], MAX_COMMAND_MS, signal),
        invocation,
      );
      const found = await Promise.all(paths.map((path) => stat(path).catch(() => undefined)));
      return paths.filter((_, index) => found[index]?.isDirectory() !== true);
    },
    detachedVersion,
    bind: async (path, signal) => {
      // This refuses another user's symlink, which could point to any file.
      const place = locate(path);
      place.close();
      await systemctl(['bind', '--', unit ?? '', place.path], MAX_COMMAND_MS, signal);
    },
  };
}

/** True if the process has a read-only mount that PID 1 lacks. systemd's private mounts and the kernel's do not count. */
export function hasReadOnlyView(pid: number | 'self' = 'self'): boolean {
  const ofHost = new Set(readOnlyMounts(1));
  return readOnlyMounts(pid).some(
    (path) => !ofHost.has(path) && !/^\/(?:run|proc|sys|dev)(?:\/|$)/.test(path),
  );
}

function readOnlyMounts(pid: number | 'self'): string[] {
  const table = tryOr(() => readFileSync(`/proc/${pid}/mounts`, 'utf8'), '');
  return [...table.matchAll(/^\S+ (\S+) \S+ ro\b/gm)].map(([, path = '']) => path);
}

/** Reads the output of `systemctl show`. Returns no paths if the output describes another run of the unit. */
export function writablePaths(shown: string, invocation: string): string[] {
  const values = (name: string): string[] => {
    const list = new RegExp(`^${name}=(.*)$`, 'm').exec(shown)?.[1] ?? '';
    const words = list.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
    return words.map((word) => word.replace(/\\(.)|"/g, '$1').replace(/^-?\+?/, ''));
  };
  if (values('InvocationID')[0] !== invocation) return [];
  const closed = [...values('ReadOnlyPaths'), ...values('InaccessiblePaths')];
  return [...new Set(values('ReadWritePaths'))].filter((path) => !closed.includes(path));
}

async function detachedVersion(path: string): Promise<string | undefined> {
  const stats = await stat(path).catch(() => undefined);
  if (stats?.isFile() !== true) return undefined;
  const isReadOnly = await access(path, constants.W_OK).then(
    () => false,
    (error: unknown) => codeOf(error) === 'EROFS',
  );
  // A file without links is a deleted version that is still mounted, so the host would not see a write.
  return isReadOnly || stats.nlink === 0 ? `${stats.dev} ${stats.ino} ${stats.ctimeMs}` : undefined;
}
