import { basename } from 'node:path';
import { systemctl } from './systemctl.ts';

const MAX_QUERY_MS = 5_000;
const RELOAD_VERB = /^(?:try-)?(?:reload|restart|reload-or-restart)$/;
const UNIT_NAME = /^\w[\w:.@-]*$/;
/** Any other option may select another service manager, as `--user` does. */
const IGNORED_OPTIONS = ['-q', '--quiet', '--no-block', '--no-ask-password', '--system', '--'];

/** Returns the units that a command reloads or restarts with systemctl, also through a wrapper such as sudo. */
export function reloadedUnits(argv: readonly string[] = []): readonly string[] {
  const start = argv.findIndex((word) => basename(word) === 'systemctl');
  if (start === -1) return [];
  const wrapper = basename(argv[0] ?? '');
  // Other wrappers, such as ssh and docker, may run the command on another system.
  if (start > 0 && !/^(?:sudo|timeout|.*\.sh)$/.test(wrapper)) return [];
  const [verb = '', ...units] = argv.slice(start + 1).filter((word) => !IGNORED_OPTIONS.includes(word));
  return RELOAD_VERB.test(verb) && units.every((unit) => UNIT_NAME.test(unit)) ? units : [];
}

/**
 * Returns false if systemd cannot be queried, and for an idle unit that runs only on demand.
 * @param options.orChanging also returns true while the unit starts or stops
 */
export async function isUnitStopped(
  unit: string,
  signal?: AbortSignal,
  { orChanging = false } = {},
): Promise<boolean> {
  const args = ['show', '--property=ActiveState,SubState,Type,TriggeredBy', '--', unit];
  const properties = await systemctl(args, MAX_QUERY_MS, signal).catch(() => '');
  if (orChanging && /^ActiveState=(?:de)?activating$/m.test(properties)) return true;
  if (/^(?:ActiveState=failed|SubState=auto-restart)$/m.test(properties)) return true;
  return /^ActiveState=inactive$/m.test(properties) && !/^(?:Type=oneshot|TriggeredBy=.+)$/m.test(properties);
}
