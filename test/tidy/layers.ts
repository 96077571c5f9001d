import { posix } from 'node:path';
import { modulesOf, placeOf, type Source } from './source.ts';

const COMMON = ['base', 'system', 'events', 'api', 'platform'] as const;
const PROTOCOL = ['wire', 'coordinates', 'swim', 'serf'] as const;

/** The layers that every feature may import. */
const BELOW_FEATURES = [
  ...COMMON,
  ...PROTOCOL,
  'view-policy',
  'catalog',
  'scripts',
  'runtime',
  'history',
  'log',
  'statsd',
  'feature-api',
] as const;

/** The features, each with its pure core and the other features that it may import. */
const FEATURES = {
  maintenance: BELOW_FEATURES,
  checks: BELOW_FEATURES,
  remote: BELOW_FEATURES,
  services: [...BELOW_FEATURES, 'checks', 'maintenance'],
  settings: [...BELOW_FEATURES, 'settings/core'],
  duties: [...BELOW_FEATURES, 'duties/core'],
  drain: BELOW_FEATURES,
  jobs: [...BELOW_FEATURES, 'jobs/core'],
  render: [...BELOW_FEATURES, 'render/core'],
  handlers: [...BELOW_FEATURES, 'handlers/ledger'],
  dns: [...BELOW_FEATURES, 'dns/core'],
  consul: [...BELOW_FEATURES, 'dns', 'dns/core', 'http'],
  discovery: [...BELOW_FEATURES, 'dns/core'],
  health: [...BELOW_FEATURES, 'discovery'],
  why: [...BELOW_FEATURES, 'discovery', 'health', 'render'],
} as const;

/** The layers that each layer may import, from the bottom up. The rules also apply to type-only imports. */
export const ALLOWED = {
  base: [],
  wire: ['base'],
  events: ['base'],
  coordinates: ['base'],
  api: ['base', 'events'],
  swim: ['base', 'wire'],
  serf: ['base', 'wire', 'events', 'coordinates', 'swim'],
  sim: ['base', 'events', ...PROTOCOL],
  'view-policy': ['base', 'events', 'api'],
  'duties/core': ['base', 'wire', 'events', 'api', 'view-policy'],
  'handlers/ledger': ['base', 'events', 'view-policy'],
  catalog: ['base', 'wire', 'events', 'api'],
  'render/core': [],
  'dns/core': ['base', 'events', 'api'],
  'jobs/core': ['base', 'wire', 'events', 'api'],
  'settings/core': ['base', 'wire', 'events', 'api'],
  system: ['base'],
  platform: ['base', 'system', 'api'],
  config: ['base', 'system', 'wire'],
  log: COMMON,
  statsd: COMMON,
  scripts: COMMON,
  history: [...COMMON, 'swim', 'serf'],
  runtime: [...COMMON, ...PROTOCOL, 'catalog'],
  'feature-api': BELOW_FEATURES,
  ...FEATURES,
  recipes: [...COMMON, 'scripts', 'view-policy', 'handlers', 'render', 'duties'],
  http: [...COMMON, 'history'],
  rpc: [...COMMON, 'history', 'wire', 'coordinates'],
  agent: [...BELOW_FEATURES, ...Object.keys(FEATURES), 'config', 'http', 'rpc'],
  setup: [
    ...COMMON,
    'wire',
    'swim',
    'serf',
    'runtime',
    'view-policy',
    'feature-api',
    'discovery',
    'duties',
    'jobs',
    'settings',
    'config',
    'rpc',
    'agent',
  ],
  /** The web UI runs in a browser. */
  ui: ['base', 'events', 'api'],
  cli: [...COMMON, 'history', 'coordinates', 'rpc'],
  /** `src/index.ts`, the library's entry point. */
  index: ['base', 'events', 'api', 'coordinates', 'swim', 'serf', 'runtime', 'rpc'],
  bin: ['base', 'cli'],
} as const satisfies Record<string, readonly string[]>;

export type Layer = keyof typeof ALLOWED;

/**
 * What each local command may import in addition to the row of `cli`, by its path in `src/cli/commands`. These commands
 * run an agent, set one up or read its configuration. The others are clients and must start fast.
 */
const LOCAL_COMMANDS: Readonly<Record<string, readonly Layer[]>> = {
  'admit.ts': ['setup'],
  'config/': ['agent', 'config'],
  'init.ts': ['setup'],
  'join.ts': ['setup'],
  'recipe/': ['agent', 'config', 'recipes', 'view-policy', 'handlers', 'duties', 'render', 'render/core'],
  'render/offline.ts': ['agent', 'config', 'view-policy', 'render'],
  'run.ts': ['agent', 'config', 'log'],
  'run-token.ts': ['agent', 'config'],
  'sandbox/': ['agent', 'recipes'],
  'service-restart/start-unit.ts': ['agent'],
  'service-restart/worker.ts': ['agent'],
  'sim/input-files.ts': ['agent', 'config'],
};

/** Layers that any command may load lazily. */
const LAZY_FOR_CLI: readonly string[] = ['sim', 'recipes', 'setup'];

/** Client commands print join tokens. */
const JOIN_TOKEN = 'src/setup/join/token.ts';

/** The CLI signs job requests itself, so that the agent never has access to an operator's key. */
const JOB_SIGNING = /^src\/features\/jobs\/signing\/(?:sign|renewal)\.ts$/;

/** The CLI explains a service from the instances that an agent lists. */
const SERVICE_EXPLANATION = 'src/features/why/services.ts';

/** The server side of `rpc`, which `cli` and `setup` may not import. */
const RPC_SERVER_SIDE = /^src\/servers\/rpc\/server\//;

/** The files of `events` that return async iterators. Pure layers may not import them. */
export const ASYNC_EVENTS: readonly string[] = ['src/events/bus.ts', 'src/events/subscription.ts'];

/** The layers that contain only synchronous, deterministic code. */
export const PURE: readonly string[] = [
  'base',
  'events',
  'api',
  ...PROTOCOL,
  'view-policy',
  'duties/core',
  'handlers/ledger',
  'catalog',
  'dns/core',
  'render/core',
  'jobs/core',
  'settings/core',
];

/** The layers inside another layer's folder. The others are folders in `src`, `src/features` or `src/servers`. */
const NESTED: Readonly<Record<string, string>> = {
  'serf/coordinates/vivaldi': 'coordinates',
  'system/platform': 'platform',
  'system/scripts': 'scripts',
  'system/log': 'log',
  'system/statsd': 'statsd',
  'runtime/catalog': 'catalog',
  'runtime/history': 'history',
  'agent/config/files': 'config',
  'agent/config/read': 'config',
  'handlers/member-events/ledger': 'handlers/ledger',
  'index.ts': 'index',
};

/** Returns the layer of a path, or undefined if the path belongs to no layer in `ALLOWED`. */
export function layerOf(path: string): Layer | undefined {
  const nested = Object.entries(NESTED).find(([folder]) => `${path}/`.startsWith(`src/${folder}/`));
  const [first, second] = path.replace(/^src\/(?:features\/|servers\/)?/, '').split('/');
  const names = [nested?.[1], `${first}/${second}`, first];
  return names.find((name): name is Layer => name !== undefined && Object.hasOwn(ALLOWED, name));
}

/** Returns one line for each import that violates the layering. */
export function layerViolations(sources: readonly Source[]): string[] {
  return sources.flatMap((source) => {
    const from = layerOf(source.path);
    if (from === undefined) return [`${source.path}: lies in no known layer`];
    return modulesOf(source)
      .filter((module) => module.specifier.startsWith('.'))
      .flatMap((module) => {
        const target = posix.join(posix.dirname(source.path), module.specifier);
        const complaint = complaintAbout(source.path, from, target, module.lazy);
        return complaint === undefined ? [] : [`${placeOf(source, module.node)}: ${complaint}`];
      });
  });
}

function complaintAbout(path: string, from: Layer, target: string, lazy: boolean): string | undefined {
  if (!/\.tsx?$/.test(target)) return `'${target}' is not named with its .ts`;
  const to = layerOf(target);
  if (to === undefined) return `'${target}' lies in no known layer`;
  if (ASYNC_EVENTS.includes(target) && PURE.includes(from) && !ASYNC_EVENTS.includes(path)) {
    return `${from} is pure and may not import ${target}`;
  }
  if ((from === 'cli' || from === 'setup') && to === 'rpc' && RPC_SERVER_SIDE.test(target)) {
    return `${from} may import the RPC client, not ${target}`;
  }
  const allowed: readonly string[] = ALLOWED[from];
  if (to === from || allowed.includes(to)) return undefined;
  if (from === 'cli' && lazy && LAZY_FOR_CLI.includes(to)) return undefined;
  if (from === 'cli' && (JOB_SIGNING.test(target) || [SERVICE_EXPLANATION, JOIN_TOKEN].includes(target)))
    return undefined;
  const local = Object.entries(LOCAL_COMMANDS).find(([name]) => path.startsWith(`src/cli/commands/${name}`));
  if (local?.[1].includes(to)) return undefined;
  return `${from} may not import ${to}`;
}

/**
 * Returns the files that are in an import cycle or between two cycles, each with the imports responsible.
 * A file in a cycle cannot be understood without reading all the other files in that cycle.
 */
export function circles(sources: readonly Source[]): string[] {
  return cyclesIn(new Map(sources.map((source) => [source.path, importsOf(source)])));
}

/** Like `circles`, for the folders directly in `src`, and for the layers. They can form a cycle even if their files do not. */
export function folderCycles(sources: readonly Source[]): string[] {
  return [
    ...cyclesBetween(sources, (path) => path.split('/', 2).join('/')),
    ...cyclesBetween(sources, (path) => layerOf(path) ?? ''),
  ];
}

function cyclesBetween(sources: readonly Source[], folderOf: (path: string) => string): string[] {
  const imports = new Map<string, string[]>();
  for (const source of sources) {
    const folder = folderOf(source.path);
    const targets = new Set([...(imports.get(folder) ?? []), ...importsOf(source).map(folderOf)]);
    targets.delete(folder);
    imports.set(folder, [...targets]);
  }
  return cyclesIn(imports);
}

/** Removes the nodes that have no importers or no imports until only cycles remain, and describes the cycles. */
function cyclesIn(imports: Map<string, readonly string[]>): string[] {
  for (let before = 0; before !== imports.size;) {
    before = imports.size;
    const imported = new Set([...imports.values()].flat());
    for (const [path, targets] of imports) {
      if (!imported.has(path) || !targets.some((target) => imports.has(target))) imports.delete(path);
    }
  }
  return [...imports].map(
    ([path, targets]) => `${path} imports ${targets.filter((target) => imports.has(target)).join(', ')}`,
  );
}

/** Returns the project files that a source file imports. */
function importsOf(source: Source): string[] {
  return modulesOf(source)
    .filter(({ specifier }) => specifier.startsWith('.'))
    .map(({ specifier }) => posix.join(posix.dirname(source.path), specifier));
}
