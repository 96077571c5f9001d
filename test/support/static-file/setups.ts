import { blocksUnder } from '../guides.ts';

export const DNS_PORT = 8600;

const [CADDY_HEALTH_CHECK] = blocksUnder(
  'handlers-examples/caddy/README.md',
  '## Health checks',
  'caddyfile',
);

/** What a configuration refers to. Addresses include the port. */
export interface Place {
  readonly listen: string;
  /** The balancer's agent. */
  readonly dns: string;
  /** The file that a recipe manages. */
  readonly target: string;
  readonly appPort: number;
}

/** A shipped setup other than an adoption by HAProxy. */
export interface Setup {
  readonly program: 'caddy' | 'nginx' | 'haproxy';
  /** True if the recipe with the program's name writes the servers. */
  readonly hasRecipe?: boolean;
  readonly config: (place: Place) => string;
  /** The faults that the manual says this setup cannot survive. */
  readonly excused?: readonly string[];
}

const caddySite = (listen: string, upstreams: string): string =>
  `:${listen.split(':')[1]} {\nbind ${listen.split(':')[0]}\nreverse_proxy {\n${upstreams}\n}\n}`;
const nginxSite = (listen: string, upstream: string): string =>
  `${upstream}\nserver { listen ${listen}; location / { proxy_pass http://web; } }`;
const haproxySite = (listen: string, backend: string): string =>
  `frontend app\nbind ${listen}\ndefault_backend web\n${backend}`;

/** A list of servers with the program's defaults. */
export const STATIC_CONFIGS = {
  caddy: (listen, servers) => caddySite(listen, `to ${servers.join(' ')}`),
  nginx: (listen, servers) =>
    nginxSite(listen, `upstream web { ${servers.map((server) => `server ${server};`).join(' ')} }`),
  haproxy: (listen, servers) =>
    haproxySite(listen, ['backend web', ...servers.map((one) => `server ${one} ${one} check`)].join('\n')),
} satisfies Record<Setup['program'], (listen: string, servers: readonly string[]) => string>;

/** Returns a program's block in the manual, with the test's addresses. */
function fromManual(heading: string, addresses: Record<string, string>): string {
  let [block] = blocksUnder('docs/dns.md', `### ${heading}`, heading.toLowerCase());
  for (const [theirs, ours] of Object.entries(addresses)) {
    if (!block.includes(theirs)) throw new Error(`The ${heading} block in docs/dns.md lacks '${theirs}'`);
    block = block.replace(theirs, ours);
  }
  return block;
}

export const SETUPS = {
  caddy: {
    program: 'caddy',
    hasRecipe: true,
    config: ({ listen, target }) => caddySite(listen, `import ${target}`),
  },
  'caddy-checked': {
    program: 'caddy',
    hasRecipe: true,
    config: ({ listen, target }) => caddySite(listen, `import ${target}\n${CADDY_HEALTH_CHECK}`),
  },
  nginx: {
    program: 'nginx',
    hasRecipe: true,
    config: ({ listen, target }) => nginxSite(listen, `include ${target};`),
  },
  'haproxy-dns': {
    program: 'haproxy',
    config: ({ listen, dns }) => haproxySite(listen, fromManual('HAProxy', { '127.0.0.1:8600': dns })),
  },
  'nginx-dns': {
    program: 'nginx',
    config: ({ listen, dns, appPort }) =>
      fromManual('nginx', { '127.0.0.1:8600': dns, ':8080': `:${appPort}`, 'listen 80': `listen ${listen}` }),
    excused: ['agent stop', 'isolated restart'],
  },
} as const satisfies Record<string, Setup>;

export type SetupName = keyof typeof SETUPS;
