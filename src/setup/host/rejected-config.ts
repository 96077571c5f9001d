import { systemHost } from '../../agent/config/host.ts';
import { peekErrors } from '../../agent/config/load.ts';
import type { SetupContext } from '../context.ts';
import { launchOf } from './agent-command-line.ts';

/** True if an agent on this host reads `path`, and this program would not start with that agent's flags and environment. */
export async function rejectsConfiguration(path: string, context: SetupContext): Promise<boolean> {
  const { pid, flags, env } = await launchOf(path, context);
  if (pid === undefined) return false;
  const errors = await peekErrors(flags, env, systemHost);
  // The agent may read files that this user cannot.
  return errors.some(({ isDenied }) => !isDenied);
}
