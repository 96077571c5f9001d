import { type KeySpec, LIST, SWITCH, TEXT } from '../../base/config-spec.ts';
import { TRACE_LEVELS } from '../../base/trace.ts';
import { OTHERS_MAY } from '../../rpc/protocol.ts';

/** Keys about the agent around the node: events, RPC, logs, files. */

const SECOND = 1_000;
const MINUTE = 60 * SECOND;

export const EVENT_KEYS = {
  event_handlers: {
    ...LIST,
    flag: 'event-handler',
    reloadable: true,
    hint: '[filter=]script',
    doc: 'Commands run on events; the flag may be repeated.',
  },
  handler_timeout: {
    type: 'duration',
    default: 5 * MINUTE,
    merge: 'last',
    flag: 'handler-timeout',
    own: true,
    doc: 'Longest run of an event handler before it is ended; 0 for no limit.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const RPC_KEYS = {
  rpc_addr: {
    ...TEXT,
    default: '127.0.0.1:7373',
    flag: 'rpc-addr',
    hint: 'addr',
    doc: "Address of the RPC listener; 'none' opens no port and leaves the unix socket.",
  },
  rpc_others: {
    ...TEXT,
    default: 'use',
    flag: 'rpc-others',
    own: true,
    choices: OTHERS_MAY,
    hint: 'what',
    doc: "What others than root and the agent's user may do over the port where there is no RPC key: nothing, read the state of the cluster, also send events and queries and join, or all that Serf allows.",
  },
  rpc_socket: {
    ...TEXT,
    defaultText:
      'in the state directory, the runtime directory of systemd, or the runtime directory of the user',
    flag: 'rpc-socket',
    own: true,
    hint: 'path',
    doc: 'Unix socket of the RPC listener, for clients on this machine.',
  },
  rpc_socket_group: {
    ...TEXT,
    flag: 'rpc-socket-group',
    own: true,
    hint: 'group',
    doc: "Group whose members may do everything through the unix socket, as the agent's user may.",
  },
  rpc_auth: {
    ...TEXT,
    env: 'REEVE_RPC_AUTH',
    masked: true,
    hint: 'key',
    doc: 'Key that RPC clients must present.',
  },
  rpc_auth_file: {
    ...TEXT,
    flag: 'rpc-auth-file',
    own: true,
    hint: 'path',
    doc: "File that holds the RPC key, instead of 'rpc_auth'.",
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const HTTP_KEYS = {
  http_addr: {
    ...TEXT,
    flag: 'http-addr',
    own: true,
    hint: 'addr',
    doc: "Address of the HTTP server with health, metrics and the page, such as 127.0.0.1:7470; empty or 'none' for no server. See [http.md](http.md).",
  },
  http_hosts: {
    ...LIST,
    flag: 'http-host',
    own: true,
    hint: 'name',
    doc: "Names by which browsers may reach the HTTP server, besides 'localhost' and addresses; the flag may be repeated.",
  },
  http_token_file: {
    ...TEXT,
    flag: 'http-token-file',
    own: true,
    hint: 'path',
    doc: 'File that holds the token HTTP clients must show; needed where other hosts can reach the server.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const LOG_KEYS = {
  log_level: {
    ...TEXT,
    default: 'INFO',
    flag: 'log-level',
    reloadable: true,
    choices: TRACE_LEVELS,
    anyCase: true,
    hint: 'level',
    doc: 'Least severe level shown: TRACE, DEBUG, INFO, WARN or ERR.',
  },
  log_format: {
    ...TEXT,
    default: 'text',
    flag: 'log-format',
    own: true,
    choices: ['text', 'json'],
    anyCase: true,
    hint: 'text|json',
    doc: 'Form of the log on standard output.',
  },
  enable_syslog: {
    ...SWITCH,
    flag: 'syslog',
    doc: 'Log to syslog as well, as `serf`; needs the `logger` command of util-linux.',
  },
  syslog_facility: {
    ...TEXT,
    default: 'LOCAL0',
    hint: 'name',
    doc: "Syslog facility; without effect unless 'enable_syslog' is on.",
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const METRICS_KEYS = {
  statsite_addr: {
    ...TEXT,
    hint: 'host:port',
    doc: 'Send metrics to statsite at this address, over TCP.',
  },
  statsd_addr: {
    ...TEXT,
    hint: 'host:port',
    doc: 'Send metrics to statsd at this address, over UDP.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export const LIFE_KEYS = {
  state_dir: {
    ...TEXT,
    flag: 'state-dir',
    own: true,
    hint: 'path',
    doc: 'Directory for the lock, the RPC socket and the snapshot of this agent; empty keeps nothing on disk.',
  },
  snapshot_path: {
    ...TEXT,
    defaultText: 'serf.snapshot in the state directory; without one, none',
    flag: 'snapshot',
    hint: 'path',
    doc: 'File that lets a restarted agent rejoin its cluster.',
  },
  rejoin_after_leave: {
    ...SWITCH,
    flag: 'rejoin',
    doc: 'Rejoin from the snapshot even after a leave; needs a snapshot.',
  },
  leave_on_terminate: {
    ...SWITCH,
    reloadable: true,
    doc: 'Leave the cluster gracefully on SIGTERM.',
  },
  skip_leave_on_interrupt: {
    ...SWITCH,
    reloadable: true,
    doc: 'Do not leave the cluster on SIGINT.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
