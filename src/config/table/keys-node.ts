import { type KeySpec, LIST, NUMBER, PERIOD, SWITCH, SWITCHED_ON, TEXT } from '../../base/config-spec.ts';

/** Keys about this node and how it speaks to the others. */

const NO_MAP: ReadonlyMap<string, string> = new Map();
const SECOND = 1_000;

export const NODE_KEYS = {
  node_name: {
    ...TEXT,
    defaultText: 'the host name',
    flag: 'node',
    hint: 'name',
    doc: 'Name of this node; must be unique in the cluster.',
  },
  role: {
    ...TEXT,
    flag: 'role',
    reloadable: true,
    hint: 'name',
    doc: "Deprecated: sets the tag 'role'.",
  },
  tags: {
    type: 'map',
    default: NO_MAP,
    merge: 'merge',
    flag: 'tag',
    reloadable: true,
    hint: 'key=value',
    doc: 'Tags of this node, seen by every member; the flag may be repeated.',
  },
  tags_file: {
    ...TEXT,
    flag: 'tags-file',
    hint: 'path',
    doc: "File that keeps tags changed at run time; excludes 'tags'.",
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const NETWORK_KEYS = {
  bind: {
    ...TEXT,
    default: '0.0.0.0',
    flag: 'bind',
    hint: 'addr',
    doc: 'Address to gossip on; the port defaults to 7946. Write IPv6 as [::1] or [::1]:7946.',
  },
  interface: {
    ...TEXT,
    flag: 'iface',
    hint: 'name',
    doc: "Network interface to bind to, instead of 'bind' or checked against it.",
  },
  advertise: {
    ...TEXT,
    flag: 'advertise',
    hint: 'addr',
    doc: 'Address other members use to reach this node; the port defaults to 7946.',
  },
  profile: {
    ...TEXT,
    default: 'lan',
    flag: 'profile',
    choices: ['lan', 'wan', 'local'],
    hint: 'lan|wan|local',
    doc: 'Set of protocol timings.',
  },
  protocol: {
    type: 'int',
    default: 5,
    merge: 'positive',
    flag: 'protocol',
    hint: 'n',
    doc: 'Serf protocol version to speak, 2 to 5.',
  },
  label: {
    ...TEXT,
    flag: 'label',
    own: true,
    hint: 'text',
    doc: 'Cluster label: packets with another label are refused. At most 255 bytes.',
  },
  cidrs_allowed: {
    ...LIST,
    flag: 'cidrs-allowed',
    own: true,
    hint: 'cidr',
    doc: 'Address ranges members may be in; none allows all. The flag may be repeated.',
  },
  enable_compression: {
    ...SWITCHED_ON,
    flag: 'disable-compression',
    inverted: true,
    doc: 'Compress gossip.',
  },
  broadcast_timeout: {
    ...PERIOD,
    default: 5 * SECOND,
    flag: 'broadcast-timeout',
    doc: 'Longest wait for a leave, removal or tag change to be sent; at least 1s.',
  },
  user_event_size_limit: {
    ...NUMBER,
    default: 512,
    doc: 'Largest user event in bytes, at most 9216.',
  },
  query_size_limit: {
    ...NUMBER,
    default: 1024,
    doc: 'Largest query in bytes.',
  },
  query_response_size_limit: {
    ...NUMBER,
    default: 1024,
    doc: 'Largest query answer in bytes.',
  },
  disable_coordinates: {
    ...SWITCH,
    doc: 'Keep no network coordinates.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const ENCRYPTION_KEYS = {
  encrypt_key: {
    ...TEXT,
    flag: 'encrypt',
    env: 'REEVE_ENCRYPT_KEY',
    masked: true,
    hint: 'key',
    doc: 'Key that encrypts gossip: base64 of 16, 24 or 32 bytes.',
  },
  encrypt_key_file: {
    ...TEXT,
    flag: 'encrypt-key-file',
    own: true,
    hint: 'path',
    doc: "File that holds the key, instead of 'encrypt_key'.",
  },
  keyring_file: {
    ...TEXT,
    flag: 'keyring-file',
    hint: 'path',
    doc: "File of keys, kept up to date as keys change; must exist; excludes 'encrypt_key'.",
  },
  gossip_verify_incoming: {
    ...SWITCHED_ON,
    flag: 'gossip-verify-incoming',
    own: true,
    doc: 'Refuse unencrypted packets; switch off only while moving a cluster to encryption.',
  },
  gossip_verify_outgoing: {
    ...SWITCHED_ON,
    flag: 'gossip-verify-outgoing',
    own: true,
    doc: 'Encrypt what is sent; switch off only while moving a cluster to encryption.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
