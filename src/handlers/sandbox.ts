import { dirname } from 'node:path';
import type { Environment } from '../system/programs.ts';

/** What programs print where they may not write, with the file before it where they name one. */
const READ_ONLY = /(?:(\/[^\s:'"`]+)['"]?: )?Read-only file system/;

/**
 * Explains to the author of a script why it cannot write: under systemd that is the sandbox of the unit. Each folder is told
 * to `warn` once.
 */
export function sandboxHints(
  env: Environment,
  warn: (text: string) => void,
): (printed: string) => string | undefined {
  // systemd gives it to every service.
  if (env['INVOCATION_ID'] === undefined) return () => undefined;
  const reported = new Set<string>();
  return (printed) => {
    const found = READ_ONLY.exec(printed);
    if (found === null) return undefined;
    const folder = found[1] === undefined ? 'FOLDER' : dirname(found[1]);
    const hint = `the sandbox of the service keeps scripts from writing there: write to /var/lib/reeve, or run 'systemctl edit reeve', add [Service] and ReadWritePaths=${folder}, and restart it`;
    if (!reported.has(folder) && reported.size < MAX_FOLDERS) {
      reported.add(folder);
      warn(`A handler met a read-only file system: ${hint}`);
    }
    return `reeve: ${hint}`;
  };
}

const MAX_FOLDERS = 100;
