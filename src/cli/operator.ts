import { userInfo } from 'node:os';
import type { Environment } from '../system/programs/run-program.ts';

/** Returns the name of the person who runs the command, also under sudo. The name is for display only. */
export function operatorName(env: Environment): string {
  return env['SUDO_USER'] || env['LOGNAME'] || env['USER'] || userName();
}

/** Returns the current user's name, or the numeric ID if the user has no name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.() ?? '?'}`;
  }
}
