// The kernel settings without which a recipe's program would lose requests.

import { accessSync, constants, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { warn } from '../../../base/message.ts';
import { tryOr } from '../../../base/try-or.ts';
import type { ExtraFile, InstallRequest, PlannedFile } from '../../../recipes/install.ts';
import { systemText } from '../../../system/errors.ts';
import { runProgram } from '../../../system/programs/run-program.ts';
import { DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import type { CommandContext } from '../../command.ts';

const PROC_SYS = '/proc/sys';
const WHAT = 'kernel setting';
const MAX_MODPROBE_MS = 10_000;

/** A sysctl that must be 1. */
interface KernelSetting {
  readonly key: string;
  /** The setting exists only once this module is loaded. */
  readonly module?: string;
  readonly purpose: string;
  readonly harm: string;
}

const SETTINGS: ReadonlyMap<string, KernelSetting> = new Map([
  // By default, IPVS sends a client that reuses a source port to its previous server, even at weight 0.
  [
    'keepalived',
    {
      key: 'net.ipv4.vs.expire_nodest_conn',
      module: 'ip_vs',
      purpose: 'to drain a server',
      harm: 'a client that reuses a port can reach a drained server',
    },
  ],
  // A reload replaces Caddy's listening socket. By default, the kernel resets the connections that are queued there.
  [
    'caddy',
    {
      key: 'net.ipv4.tcp_migrate_req',
      purpose: 'to reload without resetting connections',
      harm: 'a reload of Caddy can reset new connections',
    },
  ],
]);

type Request = Pick<InstallRequest, 'source' | 'name' | 'directory'>;

/** The files that apply the recipe's setting at each boot. A trial in another configuration directory leaves the host alone. */
export function kernelFiles({ source, name, directory }: Request, root = PROC_SYS): readonly ExtraFile[] {
  const setting = SETTINGS.get(source);
  if (setting === undefined || directory !== DEFAULT_CONFIG_DIR) return [];
  const { key, module, purpose } = setting;
  // The package's purge recognizes the files by this comment.
  const header = `# The recipe ${source} needs this ${purpose}.`;
  const file = (path: string, line: string): ExtraFile => ({
    path,
    what: WHAT,
    text: `${header}\n${line}\n`,
  });
  const sysctl = file(`/etc/sysctl.d/60-reeve-${name}.conf`, `${key} = 1`);
  if (module !== undefined) return [file(`/etc/modules-load.d/reeve-${name}.conf`, module), sysctl];
  // An old kernel lacks the setting, and a container cannot change it.
  return isWritable(pathOf(key, root)) ? [sysctl] : [];
}

/** Applies the recipe's setting to the running kernel if its files have just been written, and warns if that is impossible. */
export async function applyKernelSetting(
  { source, directory }: Request,
  written: readonly Pick<PlannedFile, 'what'>[],
  context: CommandContext,
  root = PROC_SYS,
): Promise<void> {
  const setting = SETTINGS.get(source);
  if (setting === undefined || directory !== DEFAULT_CONFIG_DIR) return;
  const { key, module, harm } = setting;
  if (module === undefined && isStuckOff(pathOf(key, root)))
    warn(
      context,
      `Cannot set ${key}, so ${harm}.`,
      'Set it to 1 yourself, for a container in its options. It needs Linux 5.14 or later.',
    );
  if (!written.some(({ what }) => what === WHAT)) return;
  // If the module cannot be loaded, the write reports that.
  if (module !== undefined)
    await runProgram({
      argv: ['modprobe', module],
      env: context.env,
      timeoutMs: MAX_MODPROBE_MS,
      keepBytes: 0,
    });
  try {
    await writeFile(pathOf(key, root), '1\n');
  } catch (error) {
    const load = module === undefined ? '' : `sudo modprobe ${module} && `;
    warn(
      context,
      `Cannot set ${key}: ${systemText(error)}. Until the next boot, ${harm}.`,
      `To set it now, run '${load}sudo sysctl ${key}=1'.`,
    );
  }
}

const pathOf = (key: string, root: string): string => join(root, ...key.split('.'));

function isStuckOff(path: string): boolean {
  return !isWritable(path) && tryOr(() => readFileSync(path, 'utf8'), '') !== '1\n';
}

function isWritable(path: string): boolean {
  return tryOr(() => {
    accessSync(path, constants.W_OK);
    return true;
  }, false);
}
