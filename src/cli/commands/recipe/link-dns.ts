import { fixable } from '../../../base/message.ts';
import type { InstallPlan } from '../../../recipes/install.ts';
import { runProgram } from '../../../system/programs/run-program.ts';
import type { CommandContext } from '../../command.ts';

const MAX_RESOLVECTL_MS = 5_000;
const MAX_OUTPUT_BYTES = 1024 * 1024;

/** `/etc/systemd/resolved.conf.d/reeve.conf`, but not the target of a trial */
const RESOLVED_DROP_IN = /^\/(?:etc|run)\/systemd\/resolved\.conf\.d\//;
/** `Link 2 (eth0): 10.0.0.254` */
const LINK_WITH_SERVER = /^Link \d+ \(\S+\): +\S/m;

/**
 * Refuses the systemd-resolved recipe if it would end all lookups outside the cluster. Once the agent is a global
 * server, systemd-resolved uses neither `FallbackDNS` nor the servers in /etc/resolv.conf.
 */
export async function refuseWithoutLinkDns(
  { recipe, target }: Pick<InstallPlan, 'recipe' | 'target'>,
  { env }: Pick<CommandContext, 'env'>,
): Promise<void> {
  if (recipe.name !== 'systemd-resolved' || !RESOLVED_DROP_IN.test(target)) return;
  const { exit, stdout } = await runProgram({
    argv: ['resolvectl', 'dns'],
    env,
    timeoutMs: MAX_RESOLVECTL_MS,
    keepBytes: MAX_OUTPUT_BYTES,
  });
  // While an image is built, systemd-resolved does not run, and the links are not known yet.
  if (exit.type !== 'code' || exit.code !== 0 || LINK_WITH_SERVER.test(stdout)) return;
  throw fixable(
    'No network interface has its own DNS server, so with this recipe, this host could not resolve names outside the cluster. Nothing was written.',
    'Give an interface its DNS servers in netplan, NetworkManager or systemd-networkd, or use the recipe dnsmasq-forward or unbound.',
    "If this host needs only the cluster's names, add -force.",
  );
}
