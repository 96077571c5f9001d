import { dirname } from 'node:path';
import type { Environment } from '../programs/run-program.ts';
import { hasReadOnlyView } from '../systemd/unit-mounts.ts';

/** Matches the message of an EROFS error. If a path precedes the message, the path is captured. */
const READ_ONLY = /(?:(\/[^\s:'"`]+)['"]?: )?Read-only file system/;

/**
 * Explains "read-only file system" errors of scripts, if the agent runs in a systemd sandbox. Calls
 * `warn` once per directory.
 */
export function sandboxHints(
  env: Environment,
  warn: (text: string) => void,
  isSandboxed: () => boolean = hasReadOnlyView,
): (printed: string) => string | undefined {
  // systemd sets this variable for every service.
  if (env['INVOCATION_ID'] === undefined) return () => undefined;
  const reported = new Set<string>();
  return (printed) => {
    const found = READ_ONLY.exec(printed);
    if (found === null || !isSandboxed()) return undefined;
    const folder = found[1] === undefined ? 'FOLDER' : dirname(found[1]);
    const hint = `the systemd sandbox makes ${found[1] === undefined ? 'the directory' : folder} read-only for scripts. Write to /var/lib/reeve instead, run 'reeve sandbox off', or allow the directory: run 'systemctl edit reeve', add ReadWritePaths=${folder} under [Service], then run 'reeve restart -service'`;
    if (!reported.has(folder) && reported.size < MAX_FOLDERS) {
      reported.add(folder);
      warn(`A script tried to write to a read-only file system: ${hint}`);
    }
    return `reeve: ${hint}`;
  };
}

const MAX_FOLDERS = 100;

/** Matches the errors that the sandbox causes when a job writes a file, switches user or runs sudo. */
const BLOCKED = /Read-only file system|setpriv: .*not permitted|EPERM.*chown|"no new privileges"/;

/**
 * Appends advice to a job's failure reason, if that reason or the job's output suggests that systemd's sandbox caused
 * the failure.
 */
export function withSandboxAdvice(env: Environment, reason: string, printed = ''): string {
  if (env['INVOCATION_ID'] === undefined || !BLOCKED.test(`${reason}\n${printed}`)) return reason;
  return `${reason}; the systemd sandbox has probably blocked the job: remove "sandbox": true from the job, or grant the access with a drop-in for reeve.service`;
}
