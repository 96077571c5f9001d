import type { InstallRequest } from '../../../recipes/install.ts';
import type { Choice } from '../../../recipes/options.ts';
import { runProgram } from '../../../system/programs/run-program.ts';
import type { CommandContext } from '../../command.ts';

const MAX_VERSION_MS = 5_000;
/** The first release of Caddy that can retry a request with a body. */
const RETRIES_BODIES_SINCE = '2.11.2';

/** Turns on all retries of the Caddy recipe if they are safe with the installed Caddy, unless the operator has chosen. */
export async function withCaddyRetries(
  { source, choice }: Pick<InstallRequest, 'source' | 'choice'>,
  { env, out }: CommandContext,
): Promise<Choice> {
  if (source !== 'caddy' || choice.values.has('retries')) return choice;
  const argv = ['caddy', 'version'];
  const { stdout } = await runProgram({ argv, env, timeoutMs: MAX_VERSION_MS, keepBytes: 1_024 });
  const version = /^v?(\d+\.\d+\.\d+)/.exec(stdout)?.[1] ?? '0';
  if (version.localeCompare(RETRIES_BODIES_SINCE, 'en', { numeric: true }) < 0) return choice;
  out.error(`Caddy ${version} can retry a request with a body, so the recipe uses -set retries=always.`);
  return { ...choice, values: new Map(choice.values).set('retries', 'always') };
}
