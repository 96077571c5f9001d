import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { tryOr } from '../../../base/try-or.ts';
import { hasForeignWord, splitAtBlock } from '../../../features/render/file/block.ts';
import { shortName } from '../../../features/render/file/host-lines.ts';
import { runProgram } from '../../../system/programs/programs.ts';
import type { CommandContext } from '../../command.ts';
import type { InstallPlan } from '../../recipes/install.ts';
import { LOADER } from './loader.ts';

const MAX_LOOKUP_MS = 3_000;

/** Warns if the hosts recipe changes `hostname -f`, which prints the first name on the host's first line in the file. */
export async function warnOfNewHostName(plan: InstallPlan, { env, out }: CommandContext): Promise<void> {
  const { recipe, target, fragment, name } = plan;
  if (recipe.name !== 'hosts' || recipe.renderer === undefined || target !== '/etc/hosts') return;
  const { block } = LOADER.renderer(fragment, name);
  const split = block && tryOr(() => splitAtBlock(target, readFileSync(target, 'latin1'), block), undefined);
  if (split === undefined || hasForeignWord(split, '#', hostname().toLowerCase())) return;
  const { stdout } = await runProgram({
    argv: ['hostname', '-f'],
    env,
    timeoutMs: MAX_LOOKUP_MS,
    keepBytes: 1_024,
  });
  const warning = hostNameWarning(hostname(), stdout.trim(), block?.domain ?? '');
  if (warning !== undefined) out.error(warning);
}

/** @param full the current output of `hostname -f`; empty if the name does not resolve */
export function hostNameWarning(host: string, full: string, domain: string): string | undefined {
  const next = domain === '' ? host : `${shortName(host, domain)}.${domain}`;
  if (full === '' || full.toLowerCase() === next.toLowerCase()) return undefined;
  const fix = full.startsWith(`${host}.`)
    ? `repeat this command with -set domain=${full.slice(host.length + 1)}`
    : `add the line '127.0.1.1 ${[...new Set([full, host])].join(' ')}' at the top of /etc/hosts`;
  return `Warning: once /etc/hosts lists the member ${host}, 'hostname -f' prints ${next} instead of ${full}. To keep the name, ${fix}`;
}
