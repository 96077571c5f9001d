export interface Backend {
  /** The application that the clients use. */
  readonly path: string;
  readonly lines: readonly string[];
  /** More options for the line of a host. */
  readonly options?: (host: string) => string;
  /** The tag that selects the members, if it is not `role=web`. */
  readonly tag?: string;
  /** True if a second backend with a plain check lists the same hosts, and is adopted afterwards. */
  readonly hasSecondBackend?: boolean;
  /** The faults in which the adoption must lose no requests, although the static file does. */
  readonly lossless?: readonly string[];
  /** The only warning that the last `recipe add` may print, and the faults or phases in which it excuses more failed requests. */
  readonly warning?: { readonly text: RegExp; readonly faults: readonly string[] };
}

export const BACKENDS = {
  plain: { path: '/', lines: [] },
  httpchk: { path: '/slow', lines: ['option httpchk GET /slow'] },
  slowstart: { path: '/cache', lines: ['default-server weight 100 slowstart 40s'] },
  database: {
    path: '/primary',
    // With `fall 6`, reeve notices a loss before HAProxy does.
    lines: [
      'mode tcp',
      'option httpchk GET /primary',
      'default-server fall 6 on-marked-down shutdown-sessions',
    ],
    warning: { text: /retries can bridge a promotion/, faults: ['fast promotion (outage)'] },
  },
  cookies: {
    path: '/slow',
    lines: ['option httpchk GET /slow', 'cookie S insert'],
    options: (host) => `cookie ${host}`,
  },
  persist: {
    path: '/slow',
    lines: ['option httpchk GET /slow', 'cookie S insert', 'option persist'],
    options: (host) => `cookie ${host}`,
    lossless: ['drain'],
  },
  'two-backends': {
    path: '/slow',
    lines: ['option httpchk GET /slow'],
    hasSecondBackend: true,
    warning: { text: /that you set on the socket/, faults: [] },
  },
  agent: {
    path: '/slow',
    lines: ['default-server agent-check agent-port AGENT_PORT'],
    warning: {
      text: /a host that is still starting/,
      faults: ['reboot (boot)', 'power loss (boot)', 'fast promotion (boot)', 'new member'],
    },
  },
  backups: {
    path: '/writer',
    lines: [],
    options: (host) => (host === 'web2' ? '' : 'backup'),
    warning: {
      text: /second writer.*fail instead of reaching a backup/,
      faults: ['new member', 'reboot (outage)', 'power loss (outage)', 'fast promotion (outage)'],
    },
  },
  loopback: {
    path: '/',
    lines: ['server local 127.0.0.1:HTTP_PORT check'],
    tag: 'role=web|lb',
    warning: { text: /the drain of lb fails/, faults: [] },
  },
} as const satisfies Record<string, Backend>;

export type BackendName = keyof typeof BACKENDS;
