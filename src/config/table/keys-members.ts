import { type KeySpec, LIST, NUMBER, PERIOD, SWITCH, TEXT } from '../../base/config-spec.ts';

/** Keys about finding the other members, and about those that fail or leave. */

const SECOND = 1_000;
const HOUR = 3_600 * SECOND;

export const JOIN_KEYS = {
  start_join: {
    ...LIST,
    flag: 'join',
    hint: 'addr',
    doc: 'Agents to join at start, all failing is fatal; the flag may be repeated.',
  },
  retry_join: {
    ...LIST,
    flag: 'retry-join',
    hint: 'addr',
    doc: 'Agents to join, tried until one answers; the flag may be repeated.',
  },
  anchors: {
    ...LIST,
    flag: 'anchor',
    own: true,
    hint: 'addr',
    doc: 'Agents that should always be members: tried for ever whenever one is not; the flag may be repeated.',
  },
  retry_interval: {
    ...PERIOD,
    default: 30 * SECOND,
    flag: 'retry-interval',
    doc: "Pause between attempts of 'retry_join'; at least 1s.",
  },
  retry_max_attempts: {
    ...NUMBER,
    default: 0,
    flag: 'retry-max',
    hint: 'n',
    doc: "Retries of 'retry_join' before the agent gives up and exits; 0 never gives up.",
  },
  replay_on_join: {
    ...SWITCH,
    flag: 'replay',
    doc: 'Replay past user events when joining at start.',
  },
  discover: {
    ...TEXT,
    flag: 'discover',
    hint: 'cluster',
    doc: 'Find agents of the cluster with this name by multicast DNS and join them, and be found by them.',
  },
  'mdns.interface': {
    ...TEXT,
    flag: 'mdns-iface',
    defaultText: 'that of `interface`, or the one the system chooses',
    hint: 'name',
    doc: "Network interface for multicast DNS; needs 'discover'.",
  },
  'mdns.disable_ipv4': {
    ...SWITCH,
    flag: 'mdns-disable-ipv4',
    doc: 'No multicast DNS over IPv4.',
  },
  'mdns.disable_ipv6': {
    ...SWITCH,
    flag: 'mdns-disable-ipv6',
    doc: 'No multicast DNS over IPv6.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const MEMBER_KEYS = {
  reconnect_interval: {
    ...PERIOD,
    default: 30 * SECOND,
    doc: 'Pause between attempts to reach a failed member.',
  },
  reconnect_timeout: {
    ...PERIOD,
    default: 24 * HOUR,
    doc: 'How long a failed member is tried before it is forgotten.',
  },
  tombstone_timeout: {
    ...PERIOD,
    default: 24 * HOUR,
    doc: 'How long a member that left is remembered.',
  },
  dead_node_reclaim_time: {
    type: 'duration',
    default: 30 * SECOND,
    merge: 'last',
    flag: 'dead-node-reclaim-time',
    own: true,
    doc: 'How long a member must be dead before its name may come back at another address; 0 for never.',
  },
  disable_name_resolution: {
    ...SWITCH,
    doc: 'Hold no vote when another node claims our name.',
  },
  validate_node_names: {
    ...SWITCH,
    doc: 'Allow only letters, digits, dashes and dots in node names.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
