// By default, IPVS sends a client that reuses a source port to its previous server, even at weight 0. The keepalived
// recipe therefore turns on `expire_nodest_conn`.

import { writeFile } from 'node:fs/promises';
import { warn } from '../../../base/message.ts';
import type { ExtraFile, InstallRequest, PlannedFile } from '../../../recipes/install.ts';
import { systemText } from '../../../system/errors.ts';
import { runProgram } from '../../../system/programs/run-program.ts';
import { DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import type { CommandContext } from '../../command.ts';

const MODULE = 'ip_vs';
const SETTING = 'net.ipv4.vs.expire_nodest_conn';
const SETTING_PATH = `/proc/sys/${SETTING.replaceAll('.', '/')}`;
const WHAT = 'kernel setting';
const MAX_MODPROBE_MS = 10_000;

/** The package's purge recognizes the files by this comment. */
const HEADER = '# The recipe keepalived needs this to drain a server.';

type Request = Pick<InstallRequest, 'source' | 'name' | 'directory'>;

/** The files that apply the setting at each boot. A trial in another configuration directory leaves the host alone. */
export function ipvsFiles({ source, name, directory }: Request): readonly ExtraFile[] {
  if (source !== 'keepalived' || directory !== DEFAULT_CONFIG_DIR) return [];
  return [
    // The setting exists only once the module is loaded.
    { path: `/etc/modules-load.d/reeve-${name}.conf`, what: WHAT, text: `${HEADER}\n${MODULE}\n` },
    { path: `/etc/sysctl.d/60-reeve-${name}.conf`, what: WHAT, text: `${HEADER}\n${SETTING} = 1\n` },
  ];
}

/** Applies the setting to the running kernel if its files have just been written. */
export async function applyIpvsSetting(
  written: readonly Pick<PlannedFile, 'what'>[],
  context: CommandContext,
  path = SETTING_PATH,
): Promise<void> {
  if (!written.some(({ what }) => what === WHAT)) return;
  // If the module cannot be loaded, the write reports that.
  await runProgram({
    argv: ['modprobe', MODULE],
    env: context.env,
    timeoutMs: MAX_MODPROBE_MS,
    keepBytes: 0,
  });
  try {
    await writeFile(path, '1\n');
  } catch (error) {
    warn(
      context,
      `Cannot set ${SETTING}: ${systemText(error)}. Until the next boot, a client that reuses a port can reach a drained server.`,
      `To set it now, run 'sudo modprobe ${MODULE} && sudo sysctl ${SETTING}=1'.`,
    );
  }
}
