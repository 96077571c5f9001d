import type { KeySpec, KeyTable, ValuesOf } from '../../../base/config-spec.ts';
import { CHECK_KEYS } from '../../../features/checks/config.ts';
import { CONSUL_KEYS } from '../../../features/consul/config.ts';
import { DNS_KEYS } from '../../../features/dns/config.ts';
import { DUTY_KEYS } from '../../../features/duties/config.ts';
import { JOB_KEYS } from '../../../features/jobs/config.ts';
import { MAINTENANCE_KEYS } from '../../../features/maintenance/config.ts';
import { REMOTE_KEYS } from '../../../features/remote/config.ts';
import { RENDERER_KEYS } from '../../../features/render/config.ts';
import { SERVICE_KEYS } from '../../../features/services/config.ts';
import { HANDLER_KEYS } from '../../../handlers/config/read-named-handlers.ts';
import { HISTORY_KEYS } from '../../../runtime/history/config.ts';
import { EVENT_KEYS, HTTP_KEYS, LIFE_KEYS, LOG_KEYS, METRICS_KEYS, RPC_KEYS } from './keys-agent.ts';
import { JOIN_KEYS, MEMBER_KEYS } from './keys-members.ts';
import { ENCRYPTION_KEYS, NETWORK_KEYS, NODE_KEYS } from './keys-node.ts';

/** The configuration keys, grouped by topic. The help text uses the same groups for flags. */
const GROUPS = {
  Node: NODE_KEYS,
  Network: NETWORK_KEYS,
  Encryption: ENCRYPTION_KEYS,
  Cluster: { ...JOIN_KEYS, ...MEMBER_KEYS },
  Events: { ...EVENT_KEYS, ...HANDLER_KEYS, ...RENDERER_KEYS, ...JOB_KEYS },
  Service: { ...SERVICE_KEYS, ...CHECK_KEYS, ...MAINTENANCE_KEYS, ...DUTY_KEYS },
  RPC: { ...RPC_KEYS, ...REMOTE_KEYS },
  HTTP: { ...HTTP_KEYS, ...CONSUL_KEYS },
  DNS: DNS_KEYS,
  'Log and metrics': { ...LOG_KEYS, ...HISTORY_KEYS, ...METRICS_KEYS },
  'Restart and exit': LIFE_KEYS,
} as const;

/**
 * Every configuration key (agent.md 9.2). Defaults, flags, the file format, merging, messages and the reference page
 * all derive from this table. Keys are spelled as in JSON files; a dot denotes a nested object.
 */
export const CONFIG_TABLE = {
  ...GROUPS.Node,
  ...GROUPS.Network,
  ...GROUPS.Encryption,
  ...GROUPS.Cluster,
  ...GROUPS.Events,
  ...GROUPS.Service,
  ...GROUPS.RPC,
  ...GROUPS.HTTP,
  ...GROUPS.DNS,
  ...GROUPS['Log and metrics'],
  ...GROUPS['Restart and exit'],
} as const satisfies KeyTable;

export type ConfigKey = keyof typeof CONFIG_TABLE;

export type ConfigValues = ValuesOf<typeof CONFIG_TABLE>;

/** Every key, in the order of the table. */
export const CONFIG_KEYS = Object.keys(CONFIG_TABLE) as readonly ConfigKey[];

/** Returns the table row for `key`. The row's type is widened, so that callers can handle all rows in the same way. */
export function specOf(key: ConfigKey): KeySpec {
  return CONFIG_TABLE[key];
}

export function groupOf(key: ConfigKey): string {
  return Object.entries(GROUPS).find(([, keys]) => Object.hasOwn(keys, key))?.[0] ?? '';
}
