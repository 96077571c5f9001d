// Configuration keys for this node's identity and for the gossip protocol.

import { type KeySpec, LIST, NUMBER, PERIOD, SWITCH, SWITCHED_ON, TEXT } from '../../../base/config-spec.ts';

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
    doc: 'Tags of this node, visible to every member. The flag may be repeated.',
  },
  tags_file: {
    ...TEXT,
    flag: 'tags-file',
    hint: 'path',
    doc: "File in which the agent saves its tags when they change at run time. Cannot be combined with 'tags'.",
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const NETWORK_KEYS = {
  bind: {
    ...TEXT,
    default: '0.0.0.0',
    flag: 'bind',
    hint: 'addr',
    doc: 'Address to listen on for gossip; the port defaults to 7946. Write IPv6 as [::1] or [::1]:7946.',
  },
  interface: {
    ...TEXT,
    flag: 'iface',
    hint: 'name',
    doc: "Network interface to bind to. If 'bind' is also set, the 'bind' address must belong to this interface.",
  },
  advertise: {
    ...TEXT,
    flag: 'advertise',
    hint: 'addr',
    doc: 'Address that other members use to reach this node; the port defaults to 7946.',
  },
  profile: {
    ...TEXT,
    default: 'lan',
    flag: 'profile',
    choices: ['lan', 'wan', 'local'],
    hint: 'lan|wan|local',
    doc: 'Timing profile for gossip and failure detection.',
  },
  protocol: {
    type: 'int',
    default: 5,
    merge: 'positive',
    flag: 'protocol',
    hint: 'n',
    doc: 'Serf protocol version to use, 2 to 5.',
  },
  label: {
    ...TEXT,
    flag: 'label',
    own: true,
    hint: 'text',
    doc: 'Cluster label of at most 255 bytes. Packets with a different label are rejected.',
  },
  cidrs_allowed: {
    ...LIST,
    flag: 'cidrs-allowed',
    own: true,
    hint: 'cidr',
    doc: "Address ranges (CIDR) that a member's address must be in. By default, all addresses are allowed. An agent without a gossip key also admits public sources in these ranges; see [security.md](security.md#public-addresses). The flag may be repeated.",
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
    doc: 'Maximum time to wait for a broadcast to be sent when the agent leaves the cluster, removes a member or changes its tags. Must be at least 1s.',
  },
  event_hold: {
    ...PERIOD,
    merge: 'last',
    default: 100,
    own: true,
    doc: 'How long a lone user event waits for a newer event with the same name before it is delivered; see [coalescing](event-reference.md#timing-of-coalescing). From 0s to 1s. With 1s, events are coalesced exactly as in Serf.',
  },
  user_event_size_limit: {
    ...NUMBER,
    default: 512,
    doc: 'Maximum size of a user event in bytes, up to 9216.',
  },
  query_size_limit: {
    ...NUMBER,
    default: 1024,
    doc: 'Maximum size of a query in bytes.',
  },
  query_response_size_limit: {
    ...NUMBER,
    default: 1024,
    doc: 'Maximum size of a query response in bytes. A script can respond with at most 65,000.',
  },
  disable_coordinates: {
    ...SWITCH,
    doc: 'Disable network coordinates, which are used to estimate round trip times between nodes.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const ENCRYPTION_KEYS = {
  encrypt_key: {
    ...TEXT,
    flag: 'encrypt',
    env: 'REEVE_ENCRYPT_KEY',
    masked: true,
    hint: 'key',
    doc: 'Gossip encryption key: 16, 24 or 32 bytes in base64.',
  },
  encrypt_key_file: {
    ...TEXT,
    flag: 'encrypt-key-file',
    own: true,
    hint: 'path',
    doc: "File that contains the encryption key; an alternative to 'encrypt_key'.",
  },
  keyring_file: {
    ...TEXT,
    flag: 'keyring-file',
    hint: 'path',
    doc: "Keyring file, which the agent updates during key rotation. The file must exist. Cannot be combined with 'encrypt_key'.",
  },
  gossip_verify_incoming: {
    ...SWITCHED_ON,
    flag: 'gossip-verify-incoming',
    own: true,
    doc: 'Reject unencrypted packets. Disable this setting only while migrating a cluster to encryption.',
  },
  gossip_verify_outgoing: {
    ...SWITCHED_ON,
    flag: 'gossip-verify-outgoing',
    own: true,
    doc: 'Encrypt outgoing packets. Disable this setting only while migrating a cluster to encryption.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
